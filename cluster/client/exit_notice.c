/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/client/exit_notice.h"

#include "cluster/client/doors.h"
#include "cluster/client/voices.h"
#include "cluster/config/times.h"

enum { REPEAT_MS = 5, LIFE_MS = TIME_LEASE_MS + TIME_MARGIN_MS + 2 * TIME_RAFT_ELECTION_MS };

struct notice {
	struct rpc *rpc;
	const struct config *config;
	exit_notice_check is_gone;
	void *ctx;
	uv_timer_t timer;
	uint64_t until_ms;
	struct rpc_conn *conns[VOICES_MAX]; /* NULL: it has ended */
};

static void tell(struct rpc_conn *conn)
{
	rpc_send(conn, MSG_daemon_exited, &(struct msg_daemon_exited_req){});
}

static void on_up(void *ctx, struct rpc_conn *conn)
{
	(void)ctx;
	tell(conn);
}

static void on_down(void *ctx, struct rpc_conn *conn, int err)
{
	(void)conn, (void)err;
	*(struct rpc_conn **)ctx = NULL;
}

static void serve_probe(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct notice *n = ctx;

	(void)conn, (void)msg;
	rpc_reply(rq, 0, &(struct msg_daemon_probe_rep){ .is_gone = n->is_gone(n->ctx) });
}

static void repeat(uv_timer_t *timer)
{
	struct notice *n = timer->data;
	bool any = false;

	for (size_t i = 0; i < VOICES_MAX; i++) {
		any |= n->conns[i] != NULL;
		if (n->conns[i])
			tell(n->conns[i]);
	}
	if (any && uv_now(timer->loop) < n->until_ms && n->is_gone(n->ctx))
		return;
	uv_close((uv_handle_t *)timer, NULL);
	rpc_free(n->rpc);
}

static void dial_voters(struct notice *n, uint32_t self)
{
	static const struct rpc_conn_events events = { on_up, on_down };
	struct rpc_conn **conn = n->conns;

	for (size_t i = 0; i < n->config->nr_nodes && conn < n->conns + VOICES_MAX; i++) {
		const struct config_node *node = &n->config->nodes[i];

		if (!node->voter || node->id == self ||
		    rpc_connect(n->rpc, node->host, node->port, LIFE_MS, &events, conn, conn) < 0)
			continue;
		rpc_conn_expect(*conn++, node->id);
	}
}

int exit_notice_run(uv_loop_t *loop, const struct rpc_self *self, struct tls_identity *tls,
		    const struct config *config, exit_notice_check is_gone, void *ctx)
{
	struct notice n = { .config = config, .is_gone = is_gone, .ctx = ctx };
	int r = rpc_new(loop, self, tls, &n.rpc);

	if (r < 0)
		return r;
	doors_guard(n.rpc, &n.config);
	rpc_handle(n.rpc, MSG_daemon_probe, serve_probe, &n);
	uv_update_time(loop);
	n.until_ms = uv_now(loop) + LIFE_MS;
	dial_voters(&n, self->node_id);
	uv_timer_init(loop, &n.timer);
	n.timer.data = &n;
	uv_timer_start(&n.timer, repeat, REPEAT_MS, REPEAT_MS);
	uv_run(loop, UV_RUN_DEFAULT);
	return 0;
}
