/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/node/pidmap.h"

#include <stdlib.h>

#include "cluster/local/process.h"
#include "common/array.h"

void pidmap_init(struct pidmap *m, unsigned pid_bits, uint32_t node)
{
	*m = (struct pidmap){ .pid_bits = pid_bits, .node = node };
}

void pidmap_release(struct pidmap *m)
{
	free(m->guests);
	pidmap_init(m, m->pid_bits, m->node);
}

int pidmap_add(struct pidmap *m, const struct pidmap_guest *g)
{
	return ARRAY_ADD(m->guests, m->nr, *g);
}

static int by_pid(const void *a, const void *b)
{
	const struct pidmap_guest *x = a, *y = b;

	return x->pid < y->pid ? -1 : x->pid > y->pid;
}

void pidmap_sort(struct pidmap *m)
{
	if (m->nr)
		qsort(m->guests, m->nr, sizeof(*m->guests), by_pid);
}

const struct pidmap_guest *pidmap_guest(const struct pidmap *m, uint32_t pid)
{
	const struct pidmap_guest key = { .pid = pid };

	return m->nr ? bsearch(&key, m->guests, m->nr, sizeof(key), by_pid) : NULL;
}

uint32_t pidmap_cpid(void *ctx, uint32_t pid)
{
	const struct pidmap *m = ctx;
	const struct pidmap_guest *g = pidmap_guest(m, pid);

	return g ? g->cpid : cpid_make(m->pid_bits, m->node, pid);
}

uint32_t pidmap_pid(const struct pidmap *m, const struct jobs *jobs, uint32_t cpid)
{
	uint32_t guest = 0, pid;

	for (size_t i = 0; i < m->nr && !guest; i++)
		if (m->guests[i].cpid == cpid && !m->guests[i].is_parent)
			guest = m->guests[i].pid;
	pid = process_find(jobs, m->pid_bits, m->node, cpid, guest).pid;
	/* A guest's pid is not a second name of it. */
	return guest || !pidmap_guest(m, pid) ? pid : 0;
}

const struct pidmap_guest *pidmap_in_ns(const struct pidmap *m, uint64_t pidns, uint32_t nspid)
{
	for (size_t i = 0; i < m->nr; i++)
		if (m->guests[i].pidns == pidns && m->guests[i].nspid == nspid)
			return &m->guests[i];
	return NULL;
}
