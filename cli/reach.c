/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/reach.h"

#include <errno.h>
#include <uv.h>

#include "cluster/doors.h"
#include "common/cleanup.h"

enum { REACH_MS = 1000, AT_ONCE = 256 /* well below the usual limit of open files */ };

struct trial {
	size_t *nr_waiting;
	bool answers;
};

static void up(void *ctx, struct rpc_conn *conn)
{
	struct trial *t = ctx;

	t->answers = true;
	--*t->nr_waiting;
	rpc_conn_close(conn);
}

static void down(void *ctx, struct rpc_conn *conn, int err)
{
	struct trial *t = ctx;

	(void)conn;
	(void)err;
	--*t->nr_waiting;
}

int cli_reach(const struct cli_node *n, const struct config *c, bool **ret_answers)
{
	static const struct rpc_conn_events events = { up, down };
	_cleanup_free_ struct trial *trials = calloc(c->nr_nodes, sizeof(*trials));
	_cleanup_free_ bool *answers = calloc(c->nr_nodes, sizeof(*answers));
	size_t nr_waiting = 0;
	struct rpc_conn *conn;
	struct rpc *rpc;
	uv_loop_t loop;
	int r = trials && answers ? uv_loop_init(&loop) : -ENOMEM;

	if (r < 0)
		return r;
	r = rpc_new(&loop, &n->self, n->tls, &rpc);
	if (!r)
		doors_guard(rpc, &c);
	for (size_t i = 0; !r && i < c->nr_nodes; i++) {
		trials[i].nr_waiting = &nr_waiting;
		if (rpc_connect(rpc, c->nodes[i].host, c->nodes[i].port, REACH_MS, &events, &trials[i], &conn) < 0)
			continue;
		rpc_conn_expect(conn, c->nodes[i].id);
		nr_waiting++;
		while (nr_waiting == AT_ONCE)
			uv_run(&loop, UV_RUN_ONCE);
	}
	while (nr_waiting)
		uv_run(&loop, UV_RUN_ONCE);
	if (!r)
		rpc_free(rpc);
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
	for (size_t i = 0; i < c->nr_nodes; i++)
		answers[i] = trials[i].answers;
	if (!r)
		*ret_answers = TAKE_PTR(answers);
	return r;
}
