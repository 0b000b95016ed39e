/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/reach.h"

#include <errno.h>
#include <uv.h>

#include "cluster/client/doors.h"
#include "common/cleanup.h"

enum { REACH_MS = 1000, AT_ONCE = 256 /* well below the usual limit of open files */ };

struct trial {
	const struct cli_round *round; /* without a request it is enough that the connection comes up */
	size_t node, *nr_waiting;
	struct rpc_conn *conn;
	bool is_over;
};

static void finish(struct trial *t)
{
	if (!t->is_over)
		--*t->nr_waiting;
	t->is_over = true;
}

static const void *next_request(const struct trial *t)
{
	return t->round->next_request ? t->round->next_request(t->round->ctx, t->node) : NULL;
}

static enum msg_type next_type(const struct trial *t)
{
	return t->round->next_type ? t->round->next_type(t->round->ctx, t->node) : t->round->type;
}

static void replied(void *ctx, int status, const void *rep)
{
	struct trial *t = ctx;
	const void *req;

	if (status < 0 && !(t->round->refused && t->round->refused(t->round->ctx, t->node, status))) {
		if (t->round->failed)
			t->round->failed(t->round->ctx, t->node, status);
		finish(t);
		return;
	}
	if (status >= 0)
		t->round->answered(t->round->ctx, t->node, rep);
	req = next_request(t);
	if (req && rpc_call(t->conn, next_type(t), req, t->round->timeout_ms, replied, t) >= 0)
		return;
	finish(t);
	rpc_conn_close(t->conn);
}

static void up(void *ctx, struct rpc_conn *conn)
{
	struct trial *t = ctx;
	const void *req = t->round->req ?: next_request(t);
	int r = req ? rpc_call(conn, next_type(t), req, t->round->timeout_ms, replied, t) : 0;

	if (r < 0 || !req)
		replied(t, r, NULL);
}

static void down(void *ctx, struct rpc_conn *conn, int err)
{
	struct trial *t = ctx;

	(void)conn;
	if (!t->is_over && t->round->unreached)
		t->round->unreached(t->round->ctx, t->node, err);
	finish(t);
}

static uint32_t connect_ms(const struct cli_round *round, const struct config *c, size_t node)
{
	if (round->connect_ms)
		return round->connect_ms(round->ctx, node);
	return !round->req || c->nodes[node].state == NODE_UP ? round->timeout_ms : 0;
}

static void try_all(uv_loop_t *loop, struct rpc *rpc, const struct config *c, const struct cli_round *round, struct trial *trials,
		    size_t *nr_waiting)
{
	static const struct rpc_conn_events events = { up, down };

	for (size_t i = 0; i < c->nr_nodes; i++) {
		const struct config_node *node = &c->nodes[i];
		struct trial *t = &trials[i];
		uint32_t ms = connect_ms(round, c, i);

		*t = (struct trial){ .round = round, .node = i, .nr_waiting = nr_waiting };
		if (!ms ||
		    rpc_connect(rpc, node->host, (uint16_t)(node->port + round->port_offset), ms, &events, t, &t->conn) < 0)
			continue;
		rpc_conn_expect(t->conn, node->id);
		++*nr_waiting;
		while (*nr_waiting == AT_ONCE)
			uv_run(loop, UV_RUN_ONCE);
	}
	while (*nr_waiting)
		uv_run(loop, UV_RUN_ONCE);
}

int cli_ask_round(const struct cli_node *n, const struct config *c, const struct cli_round *round)
{
	_cleanup_free_ struct trial *trials = calloc(c->nr_nodes, sizeof(*trials));
	size_t nr_waiting = 0;
	struct rpc *rpc;
	uv_loop_t loop;
	int r = trials ? uv_loop_init(&loop) : -ENOMEM;

	if (r < 0)
		return r;
	r = rpc_new(&loop, &n->self, n->tls, &rpc);
	if (!r) {
		doors_guard(rpc, &c);
		try_all(&loop, rpc, c, round, trials, &nr_waiting);
		rpc_free(rpc);
	}
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
	return r;
}

static void note_answer(void *answers, size_t node, const void *rep)
{
	(void)rep;
	((bool *)answers)[node] = true;
}

int cli_reach(const struct cli_node *n, const struct config *c, bool **ret_answers)
{
	_cleanup_free_ bool *answers = calloc(c->nr_nodes, sizeof(*answers));
	int r = answers ? cli_ask_round(n, c, &(struct cli_round){ .timeout_ms = REACH_MS, .answered = note_answer, .ctx = answers }) : -ENOMEM;

	if (!r)
		*ret_answers = TAKE_PTR(answers);
	return r;
}
