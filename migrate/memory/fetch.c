/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/fetch.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

#include "cluster/client/node_client.h"
#include "common/cleanup.h"
#include "wire/errors.h"

#define CONNECT_MS 3000
#define TICK_MS 250
#define FINISH_MS 2000
/* The job waits this long for an answer; less if the cluster takes the source for dead. */
#define PATIENCE_MS 60000
#define PATIENCE_DOWN_MS 10000
/* Requests in the background. A page that a process waits for queues behind them. */
#define WINDOW 3

struct fetch {
	struct fetch_conf conf;
	uv_timer_t tick;
	struct node_client client;
	struct rpc_conn *conn; /* NULL: none */
	bool is_started, is_over;
	unsigned nr_calls;
	uint64_t heard_at; /* uv_now() of the last answer */
};

static void fail(struct fetch *f, const char *what, const char *detail)
{
	const struct config_node *n = config_node_by_id(f->client.config, f->conf.source);
	char reason[512];

	if (f->is_over)
		return;
	f->is_over = true;
	snprintf(reason, sizeof(reason), "%s, from which it was moved with --lazy, %s%s",
		 n ? n->name : "the node", what, detail);
	f->conf.failed(f->conf.ctx, reason);
}

static bool is_up(const struct fetch *f)
{
	return f->conn && rpc_conn_is_up(f->conn);
}

static void fetch_more(struct fetch *f);

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_pages_fetch_rep *rep = msg;
	struct fetch *f = ctx;

	f->nr_calls--;
	if (f->is_over || status == -ECONNRESET || status == -ETIMEDOUT || status == -ECANCELED)
		return;
	if (!status)
		status = intake_add_fetched(f->conf.intake, rep->batch.p, rep->batch.len);
	if (status == -ESTALE) {
		fail(f, "no longer has the rest", "");
	} else if (status) {
		fail(f, "cannot send the rest: ", wire_error_text(status));
	} else {
		f->heard_at = uv_now(f->conf.loop);
		fetch_more(f);
		f->conf.arrived(f->conf.ctx);
	}
}

void fetch_now(struct fetch *f, const struct page_list *list)
{
	uint8_t buf[BATCH_HEAD + 8 * BATCH_PAGES];
	struct msg_pages_fetch_req req = { .move = f->conf.move,
					   .list = { buf, (uint32_t)page_list_encode(list, buf) } };
	int r = is_up(f) ? rpc_call(f->conn, MSG_pages_fetch, &req, 0, answered, f) : -ENOTCONN;

	f->nr_calls += !r;
	if (r && r != -ENOTCONN)
		fail(f, "cannot be asked for the rest: ", wire_error_text(r));
}

static void fetch_more(struct fetch *f)
{
	struct intake_process *proc = f->conf.intake->procs;

	while (proc && f->is_started && !f->is_over && is_up(f) && f->nr_calls < WINDOW) {
		struct page_list list;

		intake_list_absent(proc, &proc->fetch_at, BATCH_PAGES, &list);
		if (list.nr)
			fetch_now(f, &list);
		else
			proc = proc->next;
	}
}

static void conn_up(void *ctx, struct rpc_conn *conn)
{
	struct intake_process *proc;
	struct fetch *f = ctx;

	(void)conn;
	LL_FOREACH(f->conf.intake->procs, proc)
		proc->fetch_at = 0;
	f->conf.connected(f->conf.ctx);
	fetch_more(f);
}

static void conn_down(void *ctx, struct rpc_conn *conn, int err)
{
	(void)conn;
	(void)err;
	((struct fetch *)ctx)->conn = NULL;
}

static void connect_to(struct fetch *f, const struct config_node *n)
{
	static const struct rpc_conn_events events = { .up = conn_up, .down = conn_down };

	if (!rpc_connect(f->client.rpc, n->host, (uint16_t)(n->port + PORT_MIGRATE), CONNECT_MS,
			 &events, f, &f->conn))
		rpc_conn_expect(f->conn, n->id);
}

static void on_tick(uv_timer_t *tick)
{
	struct fetch *f = tick->data;
	const struct config_node *n;
	uint64_t silence_ms = uv_now(f->conf.loop) - f->heard_at;

	if (f->is_over || (f->conn && silence_ms < TICK_MS))
		return;
	node_client_recall(&f->client);
	n = config_node_by_id(f->client.config, f->conf.source);
	if (n && !f->conn)
		connect_to(f, n);
	if (f->is_started && f->conf.intake->absent &&
	    silence_ms > (n && n->state != NODE_DOWN ? PATIENCE_MS : PATIENCE_DOWN_MS))
		fail(f, "does not answer", "");
}

static int open_rpc(struct node_client *c, uv_loop_t *loop)
{
	int r = node_client_load(c);

	if (r)
		return r;
	node_client_recall(c);
	r = c->config ? node_client_open(c, loop) : -ENOMEM;
	return r ?: rpc_inherit_rdma(c->rpc);
}

int fetch_new(const struct fetch_conf *conf, struct fetch **ret_fetch)
{
	_cleanup_free_ struct fetch *f = calloc(1, sizeof(*f));
	int r;

	if (!f)
		return -ENOMEM;
	f->conf = *conf;
	f->client.state_dir = conf->state_dir;
	r = open_rpc(&f->client, conf->loop);
	if (r)
		return r;
	uv_timer_init(conf->loop, &f->tick);
	f->tick.data = f;
	uv_timer_start(&f->tick, on_tick, 0, TICK_MS);
	*ret_fetch = TAKE_PTR(f);
	return 0;
}

void fetch_start(struct fetch *f)
{
	f->is_started = true;
	f->heard_at = uv_now(f->conf.loop);
	fetch_more(f);
}

static void finished(void *ctx, int status, const void *rep)
{
	(void)status;
	(void)rep;
	*(bool *)ctx = true;
}

/* If this message is lost, the source finds out by asking. */
void fetch_finish(struct fetch *f)
{
	struct msg_pages_release_req req = { .move = f->conf.move };
	bool is_told = false;

	f->is_over = true;
	if (is_up(f) && !rpc_call(f->conn, MSG_pages_release, &req, FINISH_MS, finished, &is_told))
		while (!is_told)
			uv_run(f->conf.loop, UV_RUN_ONCE);
}
