/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tries to connect to ports when asked to: to those of a machine that wants to join, and to those
 * of other nodes for `cfs status`. Cluster thread only.
 */
#include <errno.h>
#include <stdio.h>

#include "cluster/member/internal.h"
#include "cluster/client/port_probe.h"

static void start(struct cluster *cl, const struct config_node *const *nodes, size_t nr,
		  port_probe_done done, struct rpc_req *rq)
{
	int r = cl->prober ? 0 : port_prober_new(&cl->loop, &cl->prober);

	if (!r)
		r = port_probe(cl->prober, nodes, nr, done, rq);
	if (r < 0)
		rpc_reply(rq, r, NULL);
}

static void joiner_probed(void *rq, struct wire_blob states, struct wire_blob failed_hosts)
{
	(void)failed_hosts;
	rpc_reply(rq, 0, &(struct msg_join_probe_rep){ states });
}

static void serve_join_probe(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_join_probe_req *req = msg;
	struct config_node joiner = { .port = req->port };
	struct cluster *cl = ctx;
	/* Anybody can send this, and must not be able to make a node dial. */
	int r = join_check_token(cl, &req->secret);

	(void)conn;
	if (!r)
		r = join_check_address(cl, req->host, req->port);
	if (r < 0) {
		rpc_reply(rq, r, NULL);
		return;
	}
	snprintf(joiner.host, sizeof(joiner.host), "%s", req->host);
	start(cl, (const struct config_node *[]){ &joiner }, 1, joiner_probed, rq);
}

static void nodes_probed(void *rq, struct wire_blob states, struct wire_blob failed_hosts)
{
	rpc_reply(rq, 0, &(struct msg_ports_probe_rep){ states, failed_hosts });
}

static void serve_ports_probe(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_ports_probe_req *req = msg;
	const struct config_node *nodes[WIRE_U32S_MAX];
	struct cluster *cl = ctx;

	(void)conn;
	for (size_t i = 0; i < req->nodes.n; i++) {
		nodes[i] = config_node_by_id(cl->config, req->nodes.v[i]);
		if (!nodes[i]) {
			rpc_reply(rq, -ENXIO, NULL);
			return;
		}
	}
	start(cl, nodes, req->nodes.n, nodes_probed, rq);
}

void port_probe_serve(struct cluster *cl)
{
	rpc_handle(cl->rpc, MSG_join_probe, serve_join_probe, cl);
	rpc_handle(cl->rpc, MSG_ports_probe, serve_ports_probe, cl);
}
