/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Carries the reports about services to the leader, and drives cluster/lease/director.h there.
 * Programs ask their own node, which passes the request on. Cluster thread only.
 */
#include <errno.h>

#include "cluster/member/internal.h"
#include "common/log.h"

enum { LIST_MS = 2000 };

static struct director_view view_of(struct cluster *cl)
{
	uint64_t now = cluster_now_ms();

	return (struct director_view){ &cl->lease_leader, cl->applied, now,
				       raft_core_leads(cl->core, now) && !cl->transferring };
}

static void passed_on(void *rq, int status, const void *rep)
{
	rpc_reply(rq, status ? -EHOSTUNREACH : 0, rep);
}

/* The request of another node's cfsd is not passed on, so none can go round in a circle. */
static void pass_on(struct cluster *cl, const struct rpc_peer *from, struct rpc_req *rq,
		    enum msg_type type, const void *req, uint32_t timeout_ms)
{
	struct rpc_conn *leader = link_conn(cl, cluster_leader(cl));

	if (pace_defer(cl, rq))
		return;
	if ((from->role != RPC_ROLE_CLIENT && from->node_id != cl->id.id) || !leader ||
	    rpc_call(leader, type, req, timeout_ms, passed_on, rq) < 0)
		rpc_reply(rq, -EHOSTUNREACH, NULL);
}

static void answer_report(struct cluster *cl, uint32_t node, struct rpc_req *rq,
			  const struct msg_service_report_req *req)
{
	const struct director_view view = view_of(cl);
	struct wire_writer grants, reports;
	int r;

	wire_writer_init(&grants);
	wire_writer_init(&reports);
	r = director_leader_hear(&cl->directors, &view, node, req, &grants);
	director_leader_list(&cl->directors, &view, &req->watches, &reports);
	rpc_reply(rq, r ?: reports.err,
		  &(struct msg_service_report_rep){ wire_blob_of(&grants),
						    wire_blob_of(&reports) });
	wire_writer_release(&grants);
	wire_writer_release(&reports);
}

static void serve_report(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct rpc_peer *peer = rpc_conn_peer(conn);
	struct cluster *cl = ctx;

	/* The leader takes a report that is passed on for this node's. */
	if (peer->role == RPC_ROLE_CLIENT && peer->node_id != cl->id.id)
		rpc_reply(rq, -EPERM, NULL);
	else if (peer->role == RPC_ROLE_CLIENT && cl->told_removed)
		rpc_reply(rq, -EKEYREVOKED, NULL);
	else if (peer->node_id == cl->id.id && !site_quorum_may_serve(cl))
		rpc_reply(rq, -EHOSTUNREACH, NULL);
	else if (cl->lease_leader.leading)
		answer_report(cl, peer->node_id, rq, msg);
	else
		pass_on(cl, peer, rq, MSG_service_report, msg, DIRECTOR_LEASE_MS);
}

static void serve_list(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct cluster *cl = ctx;
	const struct director_view view = view_of(cl);
	struct wire_writer reports;

	if (!cl->lease_leader.leading) {
		pass_on(cl, rpc_conn_peer(conn), rq, MSG_service_list, msg, LIST_MS);
		return;
	}
	wire_writer_init(&reports);
	director_leader_list(&cl->directors, &view, NULL, &reports);
	rpc_reply(rq, reports.err, &(struct msg_service_list_rep){ wire_blob_of(&reports) });
	wire_writer_release(&reports);
}

static void log_choice(const struct config *c, const struct cmd_vip_direct *cmd)
{
	const struct config_vip *vip = config_vip_by_id(c, cmd->vip);
	const struct config_node *n = config_node_by_id(c, cmd->node);

	if (vip && n)
		log_info("service", "%s: node %s is to direct it", IP_TEXT(&vip->ip), n->name);
	else if (vip)
		log_warn("service", "%s: no node can direct it: see cfs service list",
			 IP_TEXT(&vip->ip));
}

/* A command that had no effect is proposed again. */
void services_tick(struct cluster *cl)
{
	struct cmd_vip_direct commands[CONFIG_VIPS_MAX];
	struct director_view view;
	size_t nr;

	if (!cl->lease_leader.leading || !cl->applied->last_service_id)
		return;
	view = view_of(cl);
	nr = director_leader_tick(&cl->directors, &view, commands);
	for (size_t i = 0; i < nr; i++) {
		log_choice(cl->applied, &commands[i]);
		propose_cmd(cl, CMD_vip_direct, &commands[i], propose_ignore, NULL);
	}
}

void services_serve(struct cluster *cl)
{
	rpc_handle(cl->rpc, MSG_service_report, serve_report, cl);
	rpc_handle(cl->rpc, MSG_service_list, serve_list, cl);
}
