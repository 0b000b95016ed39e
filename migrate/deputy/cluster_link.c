/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/cluster_link.h"

#include "cluster/config/tree_shape.h"
#include "common/boot.h"
#include "common/cleanup.h"
#include "migrate/deputy/restart.h"
#include "wire/errors.h"

enum { FRESH_MS = 3000, PLACE_TIMEOUT_MS = 20000 };

struct status_call {
	struct cluster_link *link;
	uint32_t node;
	uint64_t asked_at;
};

static void got_status(void *ctx, int status, const void *msg)
{
	const struct msg_status_rep *rep = msg;
	_cleanup_free_ struct status_call *c = ctx;
	struct cluster_link *l = c->link;

	if (status || !rep->quorum || config_decode(rep->config.p, rep->config.len, &l->config))
		return;
	l->quorum_node = c->node;
	l->quorum_at = c->asked_at;
	if (c->node == l->self)
		l->own_quorum_at = c->asked_at;
	l->had_quorum(l->ctx);
}

static void got_status_direct(void *ctx, int status, const void *msg)
{
	const struct msg_status_direct_rep *rep = msg;

	got_status(ctx, status,
		   status ? NULL :
			    &(struct msg_status_rep){ rep->leader, rep->quorum, rep->config });
}

static void send_status(void *ctx, int status, struct rpc_conn *conn)
{
	/* The supervisor needs proof that its node is not DOWN, which the tree cannot give. */
	if (!status && rpc_conn_peer(conn)->level >= TREE_LEVEL)
		status = rpc_call(conn, MSG_status_direct, &(struct msg_status_direct_req){},
				  FRESH_MS, got_status_direct, ctx);
	else if (!status)
		status = rpc_call(conn, MSG_status, &(struct msg_status_req){}, FRESH_MS,
				  got_status, ctx);
	if (status)
		free(ctx);
}

static void ask_status(struct cluster_link *l, uint32_t node)
{
	struct status_call *c = malloc(sizeof(*c));

	if (!c)
		return;
	*c = (struct status_call){ l, node, boot_time_ms() };
	peers_get(l->cfsds, config_node_by_id(l->config, node), send_status, c);
}

/* The deputy outlives its node's cfsd, and then asks the other nodes in turn. */
void cluster_link_refresh(struct cluster_link *l)
{
	ask_status(l, l->self);
	if (boot_time_ms() - l->own_quorum_at < FRESH_MS)
		return;
	l->asked_node = restart_next_node(l->config, l->asked_node, l->self);
	ask_status(l, l->asked_node);
}

static void got_place(void *ctx, int status, const void *msg)
{
	const struct msg_job_place_again_rep *rep = msg;
	struct cluster_link *l = ctx;

	l->place_at = boot_time_ms() + RESTART_BEAT_MS / 2;
	l->placed(l->ctx, status ? 0 : rep->node, status ? wire_error_text(status) : rep->reason);
}

static void send_place(void *ctx, int status, struct rpc_conn *conn)
{
	struct cluster_link *l = ctx;

	if (!status)
		status = rpc_call(conn, MSG_job_place_again, &l->place, PLACE_TIMEOUT_MS, got_place,
				  l);
	if (status)
		got_place(l, status, NULL);
}

void cluster_link_place(struct cluster_link *l, const struct msg_job_place_again_req *req)
{
	const uint64_t now = boot_time_ms();
	const uint32_t node = now - l->own_quorum_at < FRESH_MS ? l->self : l->quorum_node;

	if (now < l->place_at)
		return;
	if (now - l->quorum_at >= FRESH_MS) {
		l->placed(l->ctx, 0, "there is no contact with the quorum: see cfs status");
		return;
	}
	l->place = *req;
	l->place_at = UINT64_MAX;
	peers_get(l->migrateds, config_node_by_id(l->config, node), send_place, l);
}
