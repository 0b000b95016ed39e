/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Nodes whose addresses have changed find each other, and the leader records the changes. See
 * "Changing addresses" in docs/design/cluster.md. Cluster thread only.
 */
#include <errno.h>
#include <stdlib.h>

#include "cluster/identity/own_address.h"
#include "cluster/member/internal.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/worker.h"

enum { ROUND_MS = 250, LEADER_VISIT_MS = 2000, CONNECT_MS = 500, ANSWER_MS = 1000 };

static bool may_claim(const struct cluster *cl)
{
	return !own_address_has_moved(cl->config, &cl->id) || cl->addresses.twin == TWIN_ABSENT;
}

/* ---- the exchange ---- */

/* Only what this node knows at first hand, so that an outdated address cannot circulate. */
static struct wire_blob pack_known(struct cluster *cl, struct wire_writer *w)
{
	const struct node_address own = own_address_of(&cl->id);
	uint64_t now = cluster_now_ms();

	wire_writer_init(w);
	if (may_claim(cl))
		node_address_put(w, &own);
	for (const struct link *l = cl->links; l; l = l->next) {
		const struct node_address *claim = address_claim_of(&cl->addresses.hints, l->node,
								    now);

		if (claim || l->up)
			node_address_put(w, claim ?: &l->address);
	}
	return wire_blob_of(w);
}

static void note_all(struct cluster *cl, uint32_t from, const struct wire_blob *addresses)
{
	struct wire_reader r = wire_reader_of(addresses);
	uint64_t now = cluster_now_ms();
	struct node_address a;

	for (size_t i = 0; i < NODE_ADDRESSES_MAX && node_address_get(&r, &a) == 0; i++)
		if (a.node != cl->id.id)
			address_hints_note(&cl->addresses.hints, cl->config, from, &a, now);
}

static void serve_exchange(void *cl, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_address_exchange_req *req = msg;
	struct wire_writer w;

	note_all(cl, rpc_conn_peer(conn)->node_id, &req->addresses);
	/* One of the two has lost the voters, and the links either find them or tell where they
	 * are. */
	pace_need_voters(cl);
	rpc_reply(rq, 0, &(struct msg_address_exchange_rep){ pack_known(cl, &w) });
	wire_writer_release(&w);
}

static int exchange(struct cluster *cl, struct rpc_conn *conn, rpc_done done, void *ctx)
{
	struct wire_writer w;
	const struct msg_address_exchange_req req = { pack_known(cl, &w) };
	int r = rpc_call(conn, MSG_address_exchange, &req, ANSWER_MS, done, ctx);

	wire_writer_release(&w);
	return r;
}

static void link_answered(void *link, int status, const void *msg)
{
	const struct msg_address_exchange_rep *rep = msg;
	const struct link *l = link;

	if (!status)
		note_all(l->cl, l->node, &rep->addresses);
}

/* ---- visits ---- */

static void note_twin(struct cluster *cl, bool is_present)
{
	if (is_present && cl->addresses.twin != TWIN_PRESENT)
		log_error("cluster",
			  "another machine runs as node %s, with the same key, so this one does "
			  "not serve: stop cfsd on the machine that is the copy",
			  cl->id.name);
	cl->addresses.twin = is_present ? TWIN_PRESENT : TWIN_ABSENT;
}

static void visit_answered(void *visit, int status, const void *msg)
{
	const struct msg_address_exchange_rep *rep = msg;
	struct address_visit *v = visit;

	/* The thread ends, and closes its connections itself. */
	if (status == -ECANCELED)
		return;
	if (!status)
		note_all(v->cl, rpc_conn_peer(v->conn)->node_id, &rep->addresses);
	rpc_conn_close(TAKE_PTR(v->conn));
}

static void visit_up(void *visit, struct rpc_conn *conn)
{
	struct address_visit *v = visit;
	bool is_self = rpc_conn_peer(conn)->node_id == v->cl->id.id;

	if (v == &v->cl->addresses.to_former)
		note_twin(v->cl, is_self);
	if (is_self || exchange(v->cl, conn, visit_answered, v) < 0)
		rpc_conn_close(TAKE_PTR(v->conn));
}

static void visit_down(void *visit, struct rpc_conn *conn, int err)
{
	struct address_visit *v = visit;

	(void)conn, (void)err;
	v->conn = NULL;
	if (v == &v->cl->addresses.to_former)
		note_twin(v->cl, false);
}

/* Whichever node of the cluster answers there is welcome. */
static void visit(struct cluster *cl, struct address_visit *v, const char *host, uint16_t port)
{
	static const struct rpc_conn_events events = { visit_up, visit_down };

	v->cl = cl;
	if (!v->conn && rpc_connect(cl->rpc, host, port, CONNECT_MS, &events, v, &v->conn) < 0)
		visit_down(v, NULL, 0);
}

/* Visits the next node in turn: any other node, or only one that is down. */
static void visit_next(struct cluster *cl, bool only_down)
{
	struct addresses *a = &cl->addresses;
	const struct config *c = cl->config;

	for (size_t i = 0; i < c->nr_nodes && !a->to_next.conn; i++) {
		const struct config_node *n = &c->nodes[a->turn++ % c->nr_nodes];

		if (n->id != cl->id.id && (!only_down || n->state == NODE_DOWN)) {
			visit(cl, &a->to_next, n->host, n->port);
			return;
		}
	}
}

/* On the worker. */
static void remove_peer_file(void *cl)
{
	own_peer_remove(((struct cluster *)cl)->state_dir);
}

static void visit_peer(struct cluster *cl, bool is_lost)
{
	struct addresses *a = &cl->addresses;

	pace_need_voters(cl);
	if (is_lost)
		visit(cl, &a->to_peer, a->peer.host, a->peer.port);
	else if (worker_do(cl->worker, remove_peer_file, cl) == 0)
		a->peer.port = 0;
}

/* ---- this node's own change ---- */

static void log_move(struct cluster *cl, bool has_moved)
{
	const struct node_address own = own_address_of(&cl->id);
	const struct config_node *holder = node_address_holder(cl->config, &own);
	const char *fault = node_address_fault(cl->config, &own);

	if (!has_moved)
		log_info("cluster", "the cluster has recorded this node's address %s port %u",
			 HOSTS_TEXT(&own), own.port);
	else if (fault)
		log_error("cluster",
			  "this node cannot have the address %s: %s. Choose another with "
			  "cfs up --address",
			  HOSTS_TEXT(&own), fault);
	else if (holder)
		log_warn("cluster",
			 "%s is still the address of %s: this node waits until that one has "
			 "another address, or is removed",
			 HOSTS_TEXT(&own), holder->name);
	else
		log_info("cluster",
			 "waiting for the cluster to record this node's address %s port %u",
			 HOSTS_TEXT(&own), own.port);
}

static void announce_move(struct cluster *cl, uint64_t now)
{
	const struct config_node *former = config_node_by_id(cl->config, cl->id.id);
	const struct node_address own = own_address_of(&cl->id);

	pace_need_voters(cl);
	if (may_claim(cl))
		address_hints_note(&cl->addresses.hints, cl->config, own.node, &own, now);
	if (own_address_has_moved(cl->config, &cl->id))
		visit(cl, &cl->addresses.to_former, former->host, former->port);
	visit_next(cl, false);
}

/* ---- the leader ---- */

static void recorded(void *ctx, int status, uint32_t result)
{
	(void)status, (void)result;
	((struct cluster *)ctx)->addresses.is_recording = false;
}

static void record_claims(struct cluster *cl, uint64_t now)
{
	struct node_address list[NODE_ADDRESSES_MAX];
	size_t nr = address_hints_to_record(&cl->addresses.hints, cl->applied, now, list);
	struct wire_writer w;

	if (!nr || cl->addresses.is_recording)
		return;
	wire_writer_init(&w);
	for (size_t i = 0; i < nr; i++) {
		log_info("cluster", "node %s has the new address %s port %u",
			 config_node_by_id(cl->applied, list[i].node)->name, HOSTS_TEXT(&list[i]),
			 list[i].port);
		node_address_put(&w, &list[i]);
	}
	cl->addresses.is_recording = true;
	propose_cmd(cl, CMD_nodes_set_address, &(struct cmd_nodes_set_address){ wire_blob_of(&w) },
		    recorded, cl);
	wire_writer_release(&w);
}

static void lead(struct cluster *cl, uint64_t now)
{
	record_claims(cl, now);
	/* A node that was off while the voters moved cannot find them. */
	if (now >= cl->addresses.leader_visit_ms) {
		cl->addresses.leader_visit_ms = now + LEADER_VISIT_MS;
		visit_next(cl, true);
	}
}

void addresses_tick(struct cluster *cl, uint64_t now)
{
	struct addresses *a = &cl->addresses;
	bool has_moved, is_lost;

	if (now < a->round_ms || cl->config->level < CONFIG_NODE_CHANGE_LEVEL || cl->leaving)
		return;
	a->round_ms = now + ROUND_MS;
	has_moved = own_address_is_unrecorded(cl->config, &cl->id);
	is_lost = has_moved || !cluster_has_quorum(cl);
	if (has_moved != a->had_moved) {
		log_move(cl, has_moved);
		a->had_moved = has_moved;
		a->twin = TWIN_UNKNOWN;
	}
	if (has_moved)
		announce_move(cl, now);
	if (a->peer.port)
		visit_peer(cl, is_lost);
	for (struct link *l = cl->links; l && is_lost; l = l->next)
		if (l->up)
			exchange(cl, l->conn, link_answered, l);
	if (cl->lease_leader.leading)
		lead(cl, now);
}

void addresses_serve(struct cluster *cl)
{
	own_peer_load(cl->state_dir, &cl->addresses.peer);
	rpc_handle(cl->rpc, MSG_address_exchange, serve_exchange, cl);
}
