/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/node/pidmap.h"

#include <stdlib.h>

#include "cluster/local/process.h"
#include "common/array.h"
#include "common/by_id.h"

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

void pidmap_sort(struct pidmap *m)
{
	BY_ID_SORT(m->guests, m->nr);
}

const struct pidmap_guest *pidmap_guest(const struct pidmap *m, uint32_t pid)
{
	return BY_ID_FIND(m->guests, m->nr, pid);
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
