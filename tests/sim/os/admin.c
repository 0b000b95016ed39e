/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An administrator who wants another node to serve now and then, by the message that `cfs fs move` and the file
 * /cluster/proc/cluster/cfs/NAME/server send. Some wait for the end, some lose their patience, some have asked for the
 * opposite by then.
 */
#include <assert.h>
#include <stdlib.h>

#include "tests/sim/os/run.h"

enum { ADMIN = SIM_CLIENT(MACHINES_MAX), FILES_PORT = 7481, CONNECT_MS = 1000, ANSWER_MS = 10000, LEARN_MS = 30 };

struct admin {
	struct process p;
	struct run *run;
	uv_loop_t loop;
	uv_timer_t timer;
	struct rpc *rpc;
	struct rpc_conn *conn; /* of the command under way */
	struct msg_fs_want_req req;
	uint64_t epoch; /* of the filesystem when it began */
};

/* Who is told that the wish is fulfilled can rely on it. */
static void answered(void *ctx, int status, const void *rep)
{
	struct admin *a = ctx;
	struct run *r = a->run;

	(void)rep;
	world_log(&r->sim.world, ADMIN, "node%u is to serve: %d", a->req.node, status);
	if (!status && a->req.fs == SIM_FS && a->req.wait && a->req.node && r->named[a->req.node] < a->epoch)
		sim_fail(&r->sim, "node%u was said to serve, and was not named", a->req.node);
}

static void up(void *ctx, struct rpc_conn *conn)
{
	struct admin *a = ctx;

	rpc_call(conn, MSG_fs_want, &a->req, ANSWER_MS, answered, a);
}

static void down(void *ctx, struct rpc_conn *conn, int err)
{
	struct admin *a = ctx;

	(void)err;
	if (a->conn == conn)
		a->conn = NULL;
}

static void ask(uv_timer_t *t);

static void begin(uv_timer_t *t)
{
	struct admin *a = t->data;

	faults_prepare(a->run);
	uv_timer_start(t, ask, a->run->learning ? LEARN_MS : 0, 0);
}

static void ask(uv_timer_t *t)
{
	static const struct rpc_conn_events events = { up, down };
	struct admin *a = t->data;
	struct run *r = a->run;
	struct world *w = &r->sim.world;
	const struct node *at = r->nodes[world_between(w, 0, SIM_NODES - 1)];

	if (a->conn)
		rpc_conn_close(a->conn);
	a->conn = NULL;
	if (r->over)
		return;
	/* Node 0: nobody in particular any more. */
	a->req = (struct msg_fs_want_req){ .fs = SIM_FS,
					   .node = world_chance(w, 100000) ? 0 : (uint32_t)world_between(w, 1, SIM_NODES),
					   .wait = world_chance(w, 500000) };
	if (r->scenario.work == WORK_SPREAD)
		a->req.fs += (uint32_t)world_between(w, 0, SPREAD_FS - 1);
	a->epoch = r->config->fs[0].epoch;
	rpc_connect(a->rpc, at->host, FILES_PORT, CONNECT_MS, &events, a, &a->conn);
	uv_timer_start(t, begin, world_between(w, 100, r->scenario.wish_us / MS), 0);
}

static void admin_main(void *arg)
{
	struct admin *a = arg;
	struct rpc_self self = { a->run->config->cluster_id, a->p.node_id, RPC_ROLE_CLIENT, "admin" };
	int r = uv_loop_init(&a->loop);

	if (!r)
		r = rpc_new(&a->loop, &self, NULL, &a->rpc);
	assert(!r);
	uv_timer_init(&a->loop, &a->timer);
	a->timer.data = a;
	uv_timer_start(&a->timer, begin, 1500, 0);
	uv_run(&a->loop, UV_RUN_DEFAULT);
}

void admin_start(struct run *r)
{
	struct admin *a = calloc(1, sizeof(*a));

	assert(a);
	a->run = r;
	a->p = (struct process){ .w = &r->sim.world, .links = r->links, .proc = ADMIN, .node_id = 1, .host = r->nodes[0]->host };
	world_start(&r->sim.world, ADMIN);
	task_start(&a->p, admin_main, a);
}
