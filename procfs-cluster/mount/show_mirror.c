/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gets the kind and the contents of the files of mirror.h from the node that has them. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "procfs-cluster/combine/aggregate.h"
#include "procfs-cluster/combine/combine.h"
#include "procfs-cluster/combine/cpu_tree.h"
#include "procfs-cluster/mount/show.h"

enum {
	TIMEOUT_MS = 5000,
	LOCATE_AGE_MS = 1000,
	/* lscpu reads several files for each processor, and many programs read `online`. */
	CPUS_AGE_MS = 400,
};

static void located(void *ctx, int status, const struct ident *id);

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_proc_path_rep *rep = msg;
	struct show *s = ctx;

	(s->place.path[0] ? nodes_heard : nodes_heard_in_listing)(s->fs->nodes, s->id.node, status);
	if (status == -ESRCH && s->place.scope == MIRROR_PROCESS && !s->located_again) {
		s->located_again = true;
		locate(s->fs->locator, s->place.id, 0, located, s);
		return;
	}
	if (!status) {
		s->kind = rep->kind;
		status = wire_put_bytes(&s->out, rep->data.p, rep->data.len);
	}
	/* A node of an earlier release has only the files that have a row. */
	show_end(s, status == -ENOSYS ? -ENOENT : status);
}

static void ask(struct show *s, uint32_t node, uint32_t cpid)
{
	/* ps lists the top directory, and must not wait longer for its own node than for others. */
	uint32_t timeout_ms = s->place.path[0] ? TIMEOUT_MS : NODES_TIMEOUT_MS;

	timeout_ms = nodes_patience(s->fs->nodes, node, timeout_ms);
	if (!timeout_ms) {
		show_end(s, -EHOSTUNREACH);
		return;
	}
	s->id.node = node;
	s->req.path = (struct msg_proc_path_req){ .cpid = cpid,
						  .uid = s->uid,
						  .gid = s->gid,
						  .with_contents = !s->only_kind,
						  .path = s->place.path };
	remote_call(s->fs->remote, node, MSG_proc_path, &s->req.path, timeout_ms, answered, s);
}

static void located(void *ctx, int status, const struct ident *id)
{
	struct show *s = ctx;

	if (status)
		show_end(s, status);
	else
		ask(s, id->node, s->place.id);
}

/* ---- cluster/cpu ---- */

/* 0: the node has not answered. */
static unsigned cpus_of(struct procfs *fs, uint32_t node)
{
	const struct summary_row *row = summary_find(&fs->rows.summary, node);
	struct text stat;

	if (nodes_are_many(fs->nodes))
		return row ? (unsigned)row->v[FIGURE_CPUS] : 0;
	return nodes_file(fs->nodes, node, NODE_FILE_stat, &stat) ? aggregate_cpus(stat) : 0;
}

/* Counts the processors, and finds the node that has number CPU. */
static uint32_t count_cpus(struct procfs *fs, int cpu, struct cpu_tree *tree)
{
	uint32_t owner = 0;

	for (uint32_t id = nodes_next(fs->nodes, 0); id; id = nodes_next(fs->nodes, id)) {
		unsigned nr = cpus_of(fs, id);

		if (!nr)
			continue;
		if (cpu >= (int)tree->nr_cpus) {
			owner = id;
			tree->first_cpu = tree->nr_cpus;
		}
		tree->nr_cpus += nr;
	}
	return owner;
}

static void cpus_known(void *ctx)
{
	struct show *s = ctx;
	struct cpu_tree tree = { .nr_possible = (unsigned)sysconf(_SC_NPROCESSORS_CONF) };
	int cpu = s->only_kind ? -1 : cpu_tree_needs_cpuinfo(s->place.path);
	uint32_t owner = count_cpus(s->fs, cpu, &tree);

	if (owner && !s->id.node) {
		s->id.node = owner;
		nodes_fetch_unless_newer(s->fs->nodes, 1u << NODE_FILE_cpuinfo, owner, CPUS_AGE_MS,
					 cpus_known, s);
		return;
	}
	if (!tree.nr_cpus ||
	    (owner && !nodes_file(s->fs->nodes, owner, NODE_FILE_cpuinfo, &tree.cpuinfo))) {
		show_end(s, -EHOSTUNREACH);
		return;
	}
	s->kind = cpu_tree_show(&tree, s->place.path, s->only_kind ? NULL : &s->out);
	show_end(s, s->kind < 0 ? s->kind : 0);
}

static void rows_known(void *ctx, const struct summary *summary)
{
	if (summary)
		cpus_known(ctx);
	else
		show_end(ctx, -EHOSTUNREACH);
}

/* ---- all ---- */

void show_place(struct show *s)
{
	switch (s->place.scope) {
	case MIRROR_CLUSTER:
		if (!s->only_kind && combine_of(s->place.path))
			show_combined(s);
		else
			ask(s, s->fs->host->node_id, 0);
		break;
	case MIRROR_NODE:
		if (nodes_is_running(s->fs->nodes, s->place.id))
			ask(s, s->place.id, 0);
		else
			show_end(s, -EHOSTUNREACH);
		break;
	case MIRROR_PROCESS:
		if (s->is_barred)
			show_end(s, -ENOENT);
		else
			locate(s->fs->locator, s->place.id, LOCATE_AGE_MS, located, s);
		break;
	case MIRROR_CPUS:
		if (nodes_are_many(s->fs->nodes))
			summary_cache_get(&s->fs->rows, FIGURES_EVERY_MS, rows_known, s);
		else
			nodes_fetch_unless_newer(s->fs->nodes, 1u << NODE_FILE_stat, 0, CPUS_AGE_MS,
						 cpus_known, s);
		break;
	case MIRROR_STAND_IN:
		show_end(s, -EREMOTE);
		break;
	}
}

void show_mirror(struct show *s)
{
	int r = mirror_place_of(&s->fs->mirror, &s->node, &s->place);

	if (r < 0)
		show_end(s, r);
	else
		show_place(s);
}
