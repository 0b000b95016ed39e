/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/os/console.h"

#include <assert.h>
#include <errno.h>

enum { CONSOLE = SIM_CLIENT(MACHINES_MAX) + 4 + SIM_NODES };
static_assert(CONSOLE < WORLD_PROCS_MAX, "the console has a process");
enum { FILES_PORT = 7481, CONNECT_MS = 300, ANSWER_MS = 2000, PENDING = 1 };

struct console {
	struct process p;
	struct run *run;
	uv_loop_t loop;
	struct rpc *rpc;
	struct rpc_conn *conn;

	/* The call under way. */
	const char *host;
	enum msg_type type;
	const void *req;
	void (*take)(void *ctx, const void *rep);
	void *ctx;
	int status;
	bool is_awaited;
};

/* Each seed runs in a process of its own. */
static struct console console;

static void answered(void *ctx, int status, const void *rep)
{
	struct console *c = ctx;

	if (!status && c->take)
		c->take(c->ctx, rep);
	c->status = status;
}

static void up(void *ctx, struct rpc_conn *conn)
{
	struct console *c = ctx;
	int r = rpc_call(conn, c->type, c->req, ANSWER_MS, answered, c);

	if (r < 0)
		c->status = r;
}

static void down(void *ctx, struct rpc_conn *conn, int err)
{
	struct console *c = ctx;

	(void)conn, (void)err;
	c->conn = NULL;
	if (c->status == PENDING)
		c->status = -ECONNRESET;
}

static void dial(void *arg)
{
	static const struct rpc_conn_events events = { up, down };
	struct console *c = arg;
	int r;

	rpc_conn_close(TAKE_PTR(c->conn));
	r = rpc_connect(c->rpc, c->host, FILES_PORT, CONNECT_MS, &events, c, &c->conn);
	if (r < 0)
		c->status = r;
}

static void console_main(void *arg)
{
	struct console *c = arg;
	struct rpc_self self = { c->run->config->cluster_id, c->p.node_id, RPC_ROLE_CLIENT,
				 "console" };
	int r = uv_loop_init(&c->loop);

	if (!r)
		r = rpc_new(&c->loop, &self, NULL, &c->rpc);
	assert(!r);
	loop_hold(&c->loop, 1);
	uv_run(&c->loop, UV_RUN_DEFAULT);
}

static void start(struct console *c, struct run *r)
{
	c->run = r;
	c->p = (struct process){ .w = &r->sim.world,
				 .links = r->links,
				 .proc = CONSOLE,
				 .node_id = 1,
				 .host = r->nodes[0]->host };
	world_start(c->p.w, CONSOLE);
	task_start(&c->p, console_main, c);
}

bool console_is_busy(void)
{
	return console.status == PENDING || console.is_awaited;
}

void console_begin(struct run *r, uint32_t node, enum msg_type type, const void *req)
{
	struct console *c = &console;

	if (!c->run)
		start(c, r);
	c->host = r->nodes[node - 1]->host;
	c->type = type;
	c->req = req;
	c->take = NULL;
	c->status = PENDING;
	loop_post(&c->loop, 1, dial, c);
}

static void await_answer(struct console *c)
{
	c->is_awaited = true;
	while (c->status == PENDING)
		world_run(c->p.w, c->p.w->now + MS);
	c->is_awaited = false;
}

int console_call(struct run *r, uint32_t node, enum msg_type type, const void *req,
		 void (*take)(void *ctx, const void *rep), void *ctx)
{
	struct console *c = &console;

	await_answer(c);
	console_begin(r, node, type, req);
	c->take = take;
	c->ctx = ctx;
	await_answer(c);
	return c->status;
}

int console_order(struct run *r, enum config_cmd type, const void *cmd)
{
	struct wire_writer order;
	int status = -EHOSTUNREACH;

	wire_writer_init(&order);
	config_cmd_encode(&order, type, cmd);
	for (uint32_t node = 1; node <= SIM_NODES && status < 0; node++)
		status = console_call(r, node, MSG_fs_order,
				      &(struct msg_fs_order_req){
					      { order.buf, (uint32_t)order.len } },
				      NULL, NULL);
	wire_writer_release(&order);
	world_log(&r->sim.world, CONSOLE, "order %d: %d", (int)type, status);
	return status;
}
