/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-exitwatch, from the moment at which its cfsd is killed. It may be missing or late, stand
 * still, or have its answers held up while the next cfsd starts.
 */
#include <assert.h>
#include <stdlib.h>

#include "cluster/client/exit_notice.h"
#include "tests/sim/os/run.h"

enum { FIRST_PROC = SIM_CLIENT(MACHINES_MAX) + 3 };
static_assert(FIRST_PROC + SIM_NODES <= WORLD_PROCS_MAX, "each node has a process for it");

struct exitwatch {
	struct process p;
	struct run *run;
	uv_loop_t loop;
};

/* Each seed runs in a process of its own. */
static struct exitwatch *watches[SIM_NODES + 1];

static bool is_gone(void *ctx)
{
	const struct exitwatch *e = ctx;

	return !e->p.w->procs[e->p.node_id].up;
}

static void exitwatch_main(void *arg)
{
	struct exitwatch *e = arg;
	const struct config *c = config_ref(e->run->config);
	struct rpc_self self = { c->cluster_id, e->p.node_id, RPC_ROLE_CLIENT, "exitwatch" };
	int r = uv_loop_init(&e->loop);

	if (!r)
		r = exit_notice_run(&e->loop, &self, NULL, c, is_gone, e);
	assert(!r);
	process_kill(&e->p);
}

static void wake(void *arg)
{
	task_start(&((struct exitwatch *)arg)->p, exitwatch_main, arg);
}

static void cut_from_nodes(struct exitwatch *e, bool cut)
{
	for (uint32_t node = 1; node <= SIM_NODES; node++)
		links_cut(e->p.links, e->p.proc, node, cut);
}

static void release_answers(void *arg)
{
	cut_from_nodes(arg, false);
}

static void hold_up(void *arg)
{
	struct exitwatch *e = arg;
	struct world *w = e->p.w;
	uint64_t us = world_between(w, 1 * MS, 600 * MS);

	if (world_chance(w, 500000)) {
		e->p.frozen_until = w->now + us;
		return;
	}
	cut_from_nodes(e, true);
	world_after(w, 0, us, release_answers, e, NULL);
}

void exitwatch_kill(uint32_t node)
{
	if (watches[node])
		process_kill(&watches[node]->p);
}

void exitwatch_wake(struct node *n)
{
	struct world *w = n->p.w;
	bool is_reliable = n->run->scenario.plot == PLOT_CRASH;
	struct exitwatch *e;

	exitwatch_kill(n->p.node_id);
	if (!is_reliable && world_chance(w, 300000))
		return;
	e = watches[n->p.node_id] = calloc(1, sizeof(*e));
	assert(e);
	e->run = n->run;
	e->p = (struct process){ .w = w,
				 .links = n->p.links,
				 .proc = FIRST_PROC + n->p.node_id - 1,
				 .node_id = n->p.node_id,
				 .host = n->host };
	world_start(w, e->p.proc);
	world_after(w, e->p.proc,
		    world_between(w, 100, is_reliable || world_chance(w, 800000) ? MS : 700 * MS),
		    wake, e, NULL);
	if (!is_reliable && world_chance(w, 300000))
		world_after(w, e->p.proc, world_between(w, 1, 15 * MS), hold_up, e, NULL);
}
