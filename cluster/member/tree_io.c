/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Drives cluster/tree/overlay.h with connections, a timer and signatures. Cluster thread only. */
#include <errno.h>
#include <stdlib.h>

#include "cluster/member/internal.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "wire/errors.h"
#include "wire/tls/tls_signer.h"

enum { SIGN_MS = 500 };

/* A node's key also signs checkpoints. */
static const char SIGNED_PREFIX[] = "CFS announcement";

static struct overlay_view view_of(const struct cluster *cl)
{
	return (struct overlay_view){ cluster_now_ms(), cl->config, cluster_leader(cl),
				      cl->lease_leader.leading ? raft_core_term(cl->core) : 0 };
}

static void on_timer(uv_timer_t *t)
{
	tree_io_step(t->data);
}

void tree_io_step(struct cluster *cl)
{
	const struct overlay_view v = view_of(cl);
	uint64_t due = overlay_step(&cl->overlay, &v);

	if (overlay_needs_voters(&cl->overlay, v.now_ms))
		pace_need_voters(cl);
	if (due != UINT64_MAX)
		uv_timer_start(&cl->tree_timer, on_timer, due > v.now_ms ? due - v.now_ms : 1, 0);
}

/* ---- signatures ---- */

static struct wire_blob signed_bytes(const struct wire_announcement *a, struct wire_writer *w)
{
	wire_writer_init(w);
	wire_put_bytes(w, SIGNED_PREFIX, sizeof(SIGNED_PREFIX));
	wire_put_announcement(w, a);
	return wire_blob_of(w);
}

static int need_signer(struct cluster *cl)
{
	return cl->signer ? 0 : tls_signer_new(cl->tls, &cl->signer);
}

static int sign(struct cluster *cl, const struct wire_announcement *a,
		struct wire_voter_signature *s)
{
	struct wire_writer w;
	struct wire_blob bytes = signed_bytes(a, &w);
	int r = w.err			?:
			need_signer(cl) ?:
					  tls_signer_sign(cl->signer, bytes, &s->key, &s->signature);

	s->node = cl->id.id;
	wire_writer_release(&w);
	return r;
}

static bool verify(void *ctx, const struct config_node *voter, const struct wire_announcement *a,
		   const struct wire_voter_signature *s)
{
	struct cluster *cl = ctx;
	struct wire_writer w;
	struct wire_blob bytes = signed_bytes(a, &w);
	bool is_good = !w.err && !need_signer(cl) &&
		       tls_signer_verify(cl->signer, bytes, voter->key, s->key, s->signature);

	wire_writer_release(&w);
	return is_good;
}

static void serve_sign(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct wire_announcement *a = &((const struct msg_tree_sign_req *)msg)->announcement;
	struct msg_tree_sign_rep rep = { 0 };
	struct cluster *cl = ctx;
	bool follows = a->leader == rpc_conn_peer(conn)->node_id &&
		       a->leader == raft_core_leader(cl->core) &&
		       a->term == raft_core_term(cl->core);

	rpc_reply(rq, follows ? sign(cl, a, &rep.signature) : -EREMCHG, &rep);
}

struct sign_call {
	struct cluster *cl;
	uint64_t serial;
};

static void on_signed(void *ctx, int status, const void *msg)
{
	_cleanup_free_ struct sign_call *call = ctx;
	const struct msg_tree_sign_rep *rep = msg;

	if (status)
		return;
	announcer_signed(&call->cl->overlay.announcer, call->serial, &rep->signature);
	tree_io_step(call->cl);
}

static void ask_voter(struct cluster *cl, uint32_t node, const struct wire_announcement *a)
{
	struct rpc_conn *conn = link_conn(cl, node);
	struct sign_call *call = conn ? malloc(sizeof(*call)) : NULL;

	if (!call)
		return;
	*call = (struct sign_call){ cl, a->serial };
	if (rpc_call(conn, MSG_tree_sign, &(struct msg_tree_sign_req){ *a }, SIGN_MS, on_signed,
		     call) < 0)
		free(call);
}

static void ask_voters(void *ctx, struct announcer *a)
{
	struct cluster *cl = ctx;
	const struct uplink *u = &cl->overlay.uplink;
	struct wire_voter_signature own;

	for (size_t i = 0; i < u->nr_voters; i++)
		ask_voter(cl, u->voters[i], &a->announcement);
	if (u->is_voter && !sign(cl, &a->announcement, &own))
		announcer_signed(a, a->announcement.serial, &own);
}

/* ---- the parent ---- */

static void parent_up(void *ctx, struct rpc_conn *conn)
{
	struct cluster *cl = ctx;

	log_debug("cluster", "node %u is this node's parent in the tree",
		  rpc_conn_peer(conn)->node_id);
	overlay_parent_up(&cl->overlay);
	tree_io_step(cl);
}

static void parent_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct cluster *cl = ctx;

	(void)conn;
	log_debug("cluster", "no connection to node %u, the parent in the tree: %s",
		  cl->overlay.dialled, wire_error_text(err));
	cl->parent_conn = NULL;
	/* The links to the voters find out whether this node was removed, and report it. */
	if (err == -EKEYREVOKED)
		pace_need_voters(cl);
	overlay_parent_down(&cl->overlay, cluster_now_ms());
	pace_tick_now(cl);
}

/* The core's timeout covers a dial that fails at once. */
static void connect_parent(void *ctx, uint32_t node)
{
	static const struct rpc_conn_events events = { parent_up, parent_down };
	struct cluster *cl = ctx;
	const struct config_node *n = config_node_by_id(cl->config, node);

	rpc_conn_close(TAKE_PTR(cl->parent_conn));
	if (!n || rpc_connect(cl->rpc, n->host, n->port, uplink_dial_ms(&cl->overlay.uplink),
			      &events, cl, &cl->parent_conn) < 0)
		return;
	rpc_conn_expect(cl->parent_conn, node);
	rpc_conn_be_patient(cl->parent_conn);
}

static void send_report(void *ctx, const struct msg_tree_report_req *m)
{
	rpc_send(((struct cluster *)ctx)->parent_conn, MSG_tree_report, m);
}

static void describe_self(void *ctx, struct wire_writer *w)
{
	struct cluster *cl = ctx;
	struct wire_writer load = loads_take_own(cl);
	const struct wire_node_report report = {
		.node = cl->id.id,
		.leaving = cl->leaving,
		.disk_bytes = cl->disk[CLASS_ANY].bytes,
		.disk_size = cl->disk[CLASS_ANY].size,
		.load = wire_blob_of(&load),
	};

	if (!cl->is_withdrawn)
		wire_put_node_report(w, &report);
	wire_writer_release(&load);
}

static void serve_update(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct cluster *cl = ctx;
	const struct overlay_view v = view_of(cl);
	const struct config *c = conn == cl->parent_conn ? overlay_update(&cl->overlay, &v, msg) :
							   NULL;

	(void)rq;
	if (c)
		config_adopt(cl, c);
	tree_io_step(cl);
}

/* ---- the children ---- */

static bool send_update(void *ctx, void *conn, const struct msg_tree_update_req *m)
{
	(void)ctx;
	return rpc_send(conn, MSG_tree_update, m) == 0;
}

static void gathered(void *ctx, const struct wire_node_report *report)
{
	const struct lease_event ev = { .type = LEASE_REPORT,
					.now_ms = cluster_now_ms(),
					.node = report->node,
					.leaving = report->leaving };
	struct cluster *cl = ctx;
	struct lease_actions none;

	if (!config_node_by_id(cl->applied, report->node))
		return;
	lease_leader_step(&cl->lease_leader, &ev, cl->applied, &none);
	usage_note_report(cl, report);
	loads_note(cl, report->node, &report->load);
}

static void serve_report(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct cluster *cl = ctx;
	const struct overlay_view v = view_of(cl);

	(void)rq;
	/* Only an accepted connection has a number, and only its end is reported to the core. */
	if (!rpc_conn_data(conn))
		return;
	overlay_report(&cl->overlay, &v, rpc_conn_peer(conn)->node_id, conn, msg);
	tree_io_step(cl);
}

void tree_io_start(struct cluster *cl)
{
	static const struct overlay_ops ops = {
		connect_parent, send_report, send_update, verify,
		describe_self,	gathered,    ask_voters,
	};

	overlay_init(&cl->overlay, cl->id.id, &ops, cl);
	uv_timer_init(&cl->loop, &cl->tree_timer);
	cl->tree_timer.data = cl;
	rpc_handle(cl->rpc, MSG_tree_report, serve_report, cl);
	rpc_handle(cl->rpc, MSG_tree_update, serve_update, cl);
	rpc_handle(cl->rpc, MSG_tree_sign, serve_sign, cl);
	tree_io_step(cl);
}

void tree_io_stop(struct cluster *cl)
{
	uv_close((uv_handle_t *)&cl->tree_timer, NULL);
	overlay_release(&cl->overlay);
	tls_signer_free(cl->signer);
}
