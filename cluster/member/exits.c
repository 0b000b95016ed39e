/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The voter's side of cluster/client/exit_notice.h. A notice proves nothing, because it may have
 * been on its way for any time. So the voter asks back, and the answer shows that no cfsd ran on
 * that node at some moment after the question. Cluster thread only.
 */
#include <stdlib.h>

#include "cluster/member/internal.h"
#include "common/cleanup.h"

enum { HURRY_MS = 4 };

struct question {
	struct cluster *cl;
	uint32_t node;
	uint64_t asked_ms;
};

/* The leader needs fresh positions, and should not wait for its next tick. */
static void hurry(struct cluster *cl)
{
	uint64_t now = cluster_now_ms();

	if (now < cl->exit_hurry_ms)
		return;
	cl->exit_hurry_ms = now + HURRY_MS;
	heartbeat_send(cl);
	cl->lead_tick_ms = 0;
	heartbeat_tick(cl, cluster_now_ms());
}

static void answered(void *ctx, int status, const void *msg)
{
	_cleanup_free_ struct question *q = ctx;
	const struct msg_daemon_probe_rep *rep = msg;
	struct cluster *cl = q->cl;
	struct lease_event ev = { .type = LEASE_EXITED,
				  .now_ms = cluster_now_ms(),
				  .node = q->node,
				  .asked_ms = q->asked_ms };
	struct lease_actions out;

	/* With the connection still up, the answer may be from a clone of that node. */
	if (status || !rep->is_gone || cl->leaving || link_conn(cl, q->node))
		return;
	lease_leader_step(&cl->lease_leader, &ev, cl->applied, &out);
	raft_io_exited(cl, q->node, q->asked_ms);
	hurry(cl);
}

static bool matters(const struct cluster *cl, uint32_t node)
{
	const struct config *c = cl->config;
	const struct config_node *n = config_node_by_id(c, node);

	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].server == node && c->fs[i].nr_in_sync > 1)
			return true;
	return n && n->voter && cluster_leader(cl) == node;
}

static void serve_notice(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct cluster *cl = ctx;
	uint32_t node = rpc_conn_peer(conn)->node_id;
	struct question *q = node != cl->id.id && matters(cl, node) ? malloc(sizeof(*q)) : NULL;

	(void)rq, (void)msg;
	if (!q)
		return;
	*q = (struct question){ cl, node, cluster_now_ms() };
	if (rpc_call(conn, MSG_daemon_probe, &(struct msg_daemon_probe_req){}, cl->times.lease_ms,
		     answered, q) < 0)
		free(q);
}

void exits_serve(struct cluster *cl)
{
	rpc_handle(cl->rpc, MSG_daemon_exited, serve_notice, cl);
}
