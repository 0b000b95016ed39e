/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Connections: opening, hello, dropping, closing. Loop thread only.
 *
 *   OPENING --stream open--> NEW --hello--> UP --failed or closed--> OVER --stream closed--> freed
 *
 * A failure only marks the connection (rpc_conn_fail); it is dropped before the loop sleeps, at one place. The memory
 * of a connection lives until its stream is closed, so code further up the stack may still look at its state.
 */
#include <assert.h>
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <utlist.h>

#include "common/log.h"
#include "wire/rpc/rpc_internal.h"

void rpc_conn_fail(struct rpc_conn *conn, int err)
{
	if (conn->state == CONN_OVER || conn->err)
		return;
	conn->err = err;
	rpc_mark_dirty(conn);
}

bool rpc_conn_is_newcomer(const struct rpc_conn *conn)
{
	return !conn->dialled && conn->state < CONN_UP;
}

static struct newcomers *crowd_of(struct rpc *rpc, const struct stream *s)
{
	const struct transport_ops *ops = rpc->transport->ops;

	return ops->is_neighbour && ops->is_neighbour(s) ? &rpc->neighbours : &rpc->strangers;
}

bool rpc_conn_is_told_of(struct rpc_conn *conn)
{
	struct rpc *rpc = conn->rpc;
	struct complaints *c;

	if (!rpc_conn_is_newcomer(conn))
		return true;
	c = &rpc->complaints[crowd_of(rpc, conn->stream) == &rpc->neighbours];
	if (uv_now(rpc->loop) >= c->until_ms) {
		if (c->nr_untold)
			log_warn("wire", "%u more connections were refused before hello", c->nr_untold);
		*c = (struct complaints){ .until_ms = uv_now(rpc->loop) + RPC_COMPLAIN_MS };
	}
	if (c->nr++ < RPC_COMPLAINTS_MAX)
		return true;
	c->nr_untold++;
	return false;
}

static void leave_crowd(struct rpc_conn *conn)
{
	if (conn->place.host)
		newcomers_remove(crowd_of(conn->rpc, conn->stream), &conn->place);
}

/* Takes it out of everything but the stream; requests that are still being worked on find nobody to answer. */
static void detach(struct rpc_conn *conn)
{
	struct rpc *rpc = conn->rpc;
	struct rpc_req *rq, *next;

	DL_DELETE(rpc->conns, conn);
	rpc_count_closed(conn);
	rpc_end_twins(conn);
	rpc_paths_release(conn);
	leave_crowd(conn);
	if (!conn->dialled)
		rpc->nr_accepted--;
	if (conn->is_dirty)
		DL_DELETE2(rpc->dirty, conn, dirty_prev, dirty_next);
	conn->is_dirty = false;
	rpc_due_remove(rpc, &conn->setup);
	rpc_due_remove(rpc, &conn->trim);
	rpc_due_remove(rpc, &conn->redial);
	DL_FOREACH_SAFE(conn->reqs, rq, next) {
		rq->conn = NULL;
		DL_DELETE(conn->reqs, rq);
	}
	conn->state = CONN_OVER;
}

void rpc_conn_close(struct rpc_conn *conn)
{
	/* OVER: from inside the completions or `down` of its own end. */
	if (!conn)
		return;
	conn->events.down = NULL;
	if (conn->state == CONN_OVER)
		return;
	detach(conn);
	conn->ops->close(conn->stream);
	rpc_complete_all(conn, -ECANCELED);
}

void rpc_conn_drop(struct rpc_conn *conn)
{
	bool tell = conn->dialled || conn->state == CONN_UP;

	detach(conn);
	conn->ops->close(conn->stream);
	rpc_complete_all(conn, conn->err == -ETIMEDOUT ? -ETIMEDOUT : -ECONNRESET);
	if (tell && conn->events.down && !conn->rpc->freed)
		conn->events.down(conn->ctx, conn, conn->err);
}

/* ---- hello ---- */

static void go_up(struct rpc_conn *conn)
{
	leave_crowd(conn);
	conn->state = CONN_UP;
	conn->parser.max = WIRE_FRAME_MAX;
	rpc_due_remove(conn->rpc, &conn->setup);
	if (conn->is_ahead)
		rpc_ahead_is_up(conn);
	else if (conn->events.up)
		conn->events.up(conn->ctx, conn);
}

void rpc_conn_other_version(struct rpc_conn *conn, const struct frame_header *h)
{
	if (conn->dialled && h->version > LEVEL_NEWEST)
		log_error("wire", "%s refuses this program: the cluster is at level %u, and this version supports level %u "
			  "at most; install a newer version of CFS", conn->peer.address, h->version, LEVEL_NEWEST);
	else if (rpc_conn_is_told_of(conn))
		log_error("wire", "%s speaks protocol version %u, this node %u: connection refused", conn->peer.address,
			  h->version, WIRE_VERSION);
	/* A reply whose body is empty is understood by every version; its header says which one we speak. */
	if (h->kind == FRAME_REQUEST)
		rpc_send_reply(conn, NULL, h->type, h->id, -EPROTONOSUPPORT, NULL);
	rpc_conn_fail(conn, -EPROTONOSUPPORT);
}

static const char *gate_reason(int err)
{
	switch (err) {
	case -EKEYREVOKED: return "it was removed from the cluster";
	case -EKEYREJECTED: return "the cluster knows it by another key";
	case -EAGAIN: return "this node does not know it, or not yet";
	default: return strerror(-err);
	}
}

/* A removed node that still runs tries again every second or two, for as long as it runs. */
static bool should_log_refusal(struct rpc_conn *conn, uint32_t node_id, int err)
{
	uint64_t now = uv_now(conn->rpc->loop);
	struct refusal *unused = NULL;

	for (size_t i = 0; i < RPC_REFUSALS_MAX; i++) {
		struct refusal *r = &conn->rpc->refusals[i];

		if (now >= r->until_ms)
			unused = r;
		else if (r->node_id == node_id && r->err == err && r->dialled == conn->dialled)
			return false;
	}
	if (!unused || !rpc_conn_is_told_of(conn))
		return false;
	*unused = (struct refusal){ node_id, err, conn->dialled, now + RPC_REFUSAL_MS };
	return true;
}

/* The gate may not have heard yet that the peer's key was replaced. */
static int gate_verdict(const struct rpc_conn *conn, uint32_t node_id)
{
	const struct rpc *rpc = conn->rpc;
	int r = rpc->gate ? rpc->gate(rpc->gate_ctx, node_id, conn->peer.key) : 0;

	/* On a Unix socket no key was used, so none can be out of date. */
	if (r == -EKEYREJECTED && !strncmp(conn->peer.address, "local", strlen("local")))
		return 0;
	for (unsigned i = 0; r == -EKEYREJECTED && i < conn->peer.former.nr; i++)
		r = rpc->gate(rpc->gate_ctx, node_id, conn->peer.former.sha256[i]);
	return r;
}

int rpc_conn_ask_gate(struct rpc_conn *conn, uint32_t node_id)
{
	int r = gate_verdict(conn, node_id);

	if (r < 0 && should_log_refusal(conn, node_id, r))
		log_warn("wire", "%s says it is node %u, which is not admitted (%s): connection refused", conn->peer.address,
			 node_id, gate_reason(r));
	return r < 0 ? r : rpc_check_level(conn, node_id);
}

/* NODE_ID as the other end calls itself: it must be what its certificate proves. */
static int check_identity(struct rpc_conn *conn, uint64_t cluster_id, uint32_t node_id)
{
	struct rpc *rpc = conn->rpc;

	if (conn->is_proven && conn->proven != node_id) {
		if (rpc_conn_is_told_of(conn))
			log_error("wire", conn->proven ? "%s says it is node %u, its certificate says %u: connection refused" :
							 "%s says it is node %u, but has no node certificate: connection refused",
				  conn->peer.address, node_id, conn->proven);
		return -EKEYREJECTED;
	}
	if (cluster_id != rpc->self.cluster_id) {
		if (rpc_conn_is_told_of(conn))
			log_error("wire", "%s belongs to cluster %016llx, this node to cluster %016llx: connection refused",
				  conn->peer.address, (unsigned long long)cluster_id, (unsigned long long)rpc->self.cluster_id);
		return -EACCES;
	}
	return node_id ? rpc_conn_ask_gate(conn, node_id) : -EACCES;
}

static void set_peer(struct rpc_conn *conn, uint32_t node_id, enum rpc_role role, const char *node_name)
{
	conn->peer.node_id = node_id;
	conn->peer.role = role;
	snprintf(conn->peer.node_name, sizeof(conn->peer.node_name), "%s", node_name);
}

void rpc_serve_hello(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct rpc_self *self = &conn->rpc->self;
	const struct msg_hello_req *req = msg;
	struct msg_hello_rep rep = { LEVEL_NEWEST, self->cluster_id, self->node_id, self->node_name };
	int r = check_identity(conn, req->cluster_id, req->node_id);

	(void)ctx;
	if (req->version != WIRE_VERSION) {
		if (rpc_conn_is_told_of(conn))
			log_error("wire", "%s speaks protocol version %u, this node %u: connection refused", conn->peer.address,
				  req->version, WIRE_VERSION);
		r = -EPROTONOSUPPORT;
	}
	if (!r && req->role != RPC_ROLE_NODE && req->role != RPC_ROLE_CLIENT)
		r = -EINVAL;
	if (!r) {
		set_peer(conn, req->node_id, (enum rpc_role)req->role, req->node_name);
		rpc_paths_offer(conn);
	}
	rpc_reply(rq, r, &rep);
	if (!r)
		go_up(conn);
	else
		rpc_conn_fail(conn, r);
}

/* ---- by way of another node ---- */

static void relay_done(void *ctx, int status, const void *msg)
{
	struct rpc_conn *conn = ctx;

	(void)msg;
	if (conn->state == CONN_OVER)
		return;
	if (status < 0) {
		rpc_conn_fail(conn, status);
		return;
	}
	/* Not from inside the stream's own event. */
	conn->via = false;
	conn->restart = true;
	rpc_mark_dirty(conn);
}

static void ask_for_way(struct rpc_conn *conn)
{
	int r = conn->recipient ?
			rpc_start_call(conn, MSG_hand_over, &(struct msg_hand_over_req){ conn->recipient }, 0, relay_done, conn) :
			rpc_start_call(conn, MSG_relay, &(struct msg_relay_req){ conn->expected }, 0, relay_done, conn);

	if (r < 0)
		rpc_conn_fail(conn, r);
}

void rpc_conn_restart(struct rpc_conn *conn)
{
	int r;

	conn->restart = false;
	conn->state = CONN_OPENING;
	r = conn->ops->restart(conn->stream);
	if (r < 0)
		rpc_conn_fail(conn, r);
}

void rpc_conn_tell_up(struct rpc_conn *conn)
{
	conn->tell_up = false;
	if (conn->events.up)
		conn->events.up(conn->ctx, conn);
	/* Something may have been sent on it. */
	rpc_mark_dirty(conn);
}

static void relayed(void *ctx, int status)
{
	rpc_reply(ctx, status, NULL);
}

void rpc_relay(struct rpc_req *rq, const char *host, uint16_t port)
{
	struct rpc_conn *conn = rq->conn;
	int r = conn ? conn->ops->relay(conn->stream, host, port, relayed, rq) : -ECANCELED;

	if (r < 0)
		rpc_reply(rq, r, NULL);
	else
		conn->has_binding = false; /* the session is over, so nothing can be proved in it */
}

/*
 * Callers take -EKEYREVOKED for the removal of this node. That must not happen when a removed node,
 * or one that removed nodes have admitted, answers at the address of the node that was dialled.
 */
static bool is_stranger(const struct rpc_conn *conn)
{
	const struct rpc *rpc = conn->rpc;
	int r;

	if (!rpc->gate || !conn->is_proven || !conn->expected)
		return false;
	r = gate_verdict(conn, conn->proven);
	return r == -EKEYREJECTED || (r < 0 && conn->proven != conn->expected);
}

static void hello_done(void *ctx, int status, const void *msg)
{
	struct rpc_conn *conn = ctx;
	const struct msg_hello_rep *rep = msg;

	/* The connection ended before it was up; its own reason is the better one. Or it dials again. */
	if (conn->state == CONN_OVER || conn->state == CONN_OPENING)
		return;
	if (!status) {
		conn->peer.level = rep->version;
		status = check_identity(conn, rep->cluster_id, rep->node_id);
	}
	if (status == -EKEYREVOKED && is_stranger(conn))
		status = -EHOSTUNREACH;
	if (!status && conn->via) {
		ask_for_way(conn);
		return;
	}
	if (!status && conn->expected && rep->node_id != conn->expected) {
		log_warn("wire", "%s is node %u, not node %u: connection closed", conn->peer.address, rep->node_id,
			 conn->expected);
		status = -EHOSTUNREACH;
	}
	if (status < 0) {
		rpc_conn_fail(conn, status);
		return;
	}
	/* Only daemons listen. */
	set_peer(conn, rep->node_id, RPC_ROLE_NODE, rep->node_name);
	go_up(conn);
}

static void say_hello(struct rpc_conn *conn)
{
	const struct rpc_self *self = &conn->rpc->self;
	struct msg_hello_req req = { WIRE_VERSION, self->cluster_id, self->node_id, (uint8_t)self->role,
				     self->node_name };
	int r = rpc_start_call(conn, MSG_hello, &req, 0, hello_done, conn);

	if (r < 0)
		rpc_conn_fail(conn, r);
}

/* ---- events of the stream ---- */

static void stream_open(void *ctx)
{
	struct rpc_conn *conn = ctx;

	conn->state = CONN_NEW;
	conn->is_proven = conn->ops->proven_node(conn->stream, &conn->proven, conn->peer.key);
	conn->has_binding = conn->ops->tls_session && conn->ops->tls_session(conn->stream, &conn->peer.former, conn->binding);
	if (!conn->dialled)
		return;
	snprintf(conn->peer.address, sizeof(conn->peer.address), "%s", conn->ops->address(conn->stream));
	if (conn->rpc->self.role == RPC_ROLE_NONE)
		go_up(conn);
	else if (conn->owner && !conn->via)
		rpc_paths_join(conn);
	else
		say_hello(conn);
}

static uint8_t *stream_space(void *ctx, size_t *ret_len)
{
	struct rpc_conn *conn = ctx;

	return frame_parser_space(&conn->parser, ret_len);
}

static int stream_received(void *ctx, size_t n)
{
	struct rpc_conn *conn = ctx;
	struct frame *frame;
	int r = frame_parser_advance(&conn->parser, n, &frame);

	if (r > 0 && frame->h.packed) {
		/* Nobody unpacks what a stranger sends. */
		uint32_t max = conn->state == CONN_UP ? conn->parser.max : 0;
		int err = unpack_body(conn->rpc->packer, frame, max, &frame);

		r = err < 0 ? err : r;
	}
	if (r > 0) {
		rpc_received(conn, frame);
		rpc_rdma_notice_traffic(conn);
	} else if (r < 0) {
		if (rpc_conn_is_told_of(conn))
			log_error("wire", "%s sent %s: connection dropped", conn->peer.address,
				  r == -EMSGSIZE ? "an oversized frame" :
				  r == -ENOMEM	 ? "a frame for which this node has no memory" :
						   "data that is not a CFS frame");
		rpc_conn_fail(conn, r);
	}
	return conn->err;
}

static void stream_ended(void *ctx, int err, const char *reason)
{
	struct rpc_conn *conn = ctx;
	bool is_refused = err == -EKEYREJECTED || err == -EKEYREVOKED || err == -EPROTO || err == -EBADMSG;

	if (!is_refused && frame_parser_is_between(&conn->parser))
		log_debug("wire", "%s: %s", conn->peer.address, reason);
	else if (rpc_conn_is_told_of(conn))
		log_warn("wire", is_refused ? "%s: TLS: %s: connection refused" : "%s: incomplete frame (%s): connection dropped",
			 conn->peer.address, reason);
	rpc_conn_fail(conn, err);
}

static void stream_closed(void *ctx)
{
	struct rpc_conn *conn = ctx;

	if (conn->nr_former_streams) {
		conn->nr_former_streams--;
		return;
	}
	frame_parser_release(&conn->parser);
	rpc_unref(conn->rpc);
	free(conn->hosts);
	free(conn->note);
	free(conn);
}

static const struct stream_events stream_events = {
	.open = stream_open,
	.space = stream_space,
	.received = stream_received,
	.ended = stream_ended,
	.closed = stream_closed,
	.rdma_changed = rpc_rdma_changed,
	.path_changed = rpc_paths_changed,
};

/* ---- making ---- */

static void setup_expired(struct rpc_due *due)
{
	struct rpc_conn *conn = (struct rpc_conn *)due;

	if (rpc_due_goes_on(conn, due))
		return;
	if (!conn->dialled && rpc_conn_is_told_of(conn))
		log_warn("wire", "%s sent no hello in time: connection dropped", conn->peer.address);
	rpc_conn_fail(conn, -ETIMEDOUT);
}

static struct rpc_conn *conn_new(struct rpc *rpc, bool dialled, uint32_t timeout_ms)
{
	struct rpc_conn *conn = calloc(1, sizeof(*conn));

	if (!conn)
		return NULL;
	conn->rpc = rpc;
	conn->ops = rpc->transport->ops;
	conn->dialled = dialled;
	conn->created_ms = uv_now(rpc->loop);
	conn->peer.level = LEVEL_FIRST;
	conn->setup.expired = setup_expired;
	frame_parser_init(&conn->parser, RPC_NEW_FRAME_MAX);
	if (rpc_due_add(rpc, &conn->setup, timeout_ms) < 0) {
		free(conn);
		return NULL;
	}
	return conn;
}

static void use_stream(struct rpc_conn *conn, struct stream *s)
{
	struct rpc *rpc = conn->rpc;

	conn->stream = s;
	snprintf(conn->peer.address, sizeof(conn->peer.address), "%s", rpc->transport->ops->address(s));
	rpc->refs++;
	DL_APPEND(rpc->conns, conn);
}

/*
 * All places of those who have not said hello are taken: who fills them pays for it, and not a node that is just joining.
 */
static void displace_one(struct rpc *rpc, struct newcomers *crowd)
{
	struct newcomer *n = newcomers_worst(crowd);
	struct rpc_conn *worst = (struct rpc_conn *)((char *)n - offsetof(struct rpc_conn, place));

	rpc->nr_displaced++;
	if (uv_now(rpc->loop) >= rpc->complain_ms) {
		log_warn("wire", "%u connections have sent no hello, %u of them from the same source as %s: "
			 "closed %u to admit newer connections",
			 crowd->nr, crowd->most, worst->peer.address, rpc->nr_displaced);
		rpc->nr_displaced = 0;
		rpc->complain_ms = uv_now(rpc->loop) + RPC_COMPLAIN_MS;
	}
	worst->err = -EBUSY;
	rpc_conn_drop(worst);
}

/* The other half of the descriptors is for files: a store that cannot open one fails. */
static bool is_full(const struct rpc *rpc)
{
	struct rlimit files;

	return rpc->nr_accepted >= RPC_ACCEPTED_MIN && (getrlimit(RLIMIT_NOFILE, &files) < 0 || rpc->nr_accepted >= files.rlim_cur / 2);
}

/* NULL: there is no room. */
static struct rpc_conn *newcomer_new(struct rpc *rpc, struct stream *s)
{
	struct newcomers *crowd = crowd_of(rpc, s);
	struct rpc_conn *conn;

	/* After a failover all nodes connect at once. If they displaced each other, no handshake would finish. */
	if (crowd->most == NEWCOMERS_MAX || crowd->nr >= NEWCOMERS_MAX + (crowd == &rpc->neighbours ? rpc->nr_nodes : 0))
		displace_one(rpc, crowd);
	if (is_full(rpc))
		return NULL;
	conn = conn_new(rpc, false, rpc->new_timeout_ms);
	if (conn && newcomers_add(crowd, &conn->place, rpc->transport->ops->address(s)) < 0) {
		rpc_due_remove(rpc, &conn->setup);
		free(conn);
		return NULL;
	}
	return conn;
}

void rpc_accepted(void *ctx, struct stream *s)
{
	struct rpc *rpc = ctx;
	struct rpc_conn *conn = newcomer_new(rpc, s);

	if (!conn) {
		if (uv_now(rpc->loop) >= rpc->full_complain_ms) {
			log_warn("wire", "%s is refused: too many connections (%u); raise this daemon's limit of open files "
				 "(LimitNOFILE)", rpc->transport->ops->address(s), rpc->nr_accepted);
			rpc->full_complain_ms = uv_now(rpc->loop) + RPC_COMPLAIN_MS;
		}
		rpc->transport->ops->close(s);
		return;
	}
	rpc->nr_accepted++;
	conn->events = rpc->accept_events;
	conn->ctx = rpc->accept_ctx;
	use_stream(conn, s);
	rpc->transport->ops->attach(s, &stream_events, conn);
}

/* A link that drops only large packets lets TCP connect, and stalls the handshake. So the other addresses get one try. */
static void redial(struct rpc_due *due)
{
	struct rpc_conn *conn = (struct rpc_conn *)((char *)due - offsetof(struct rpc_conn, redial));
	const char *stalled = conn->ops->paths->host(conn->stream);
	struct host_list hosts = { 0 };
	struct stream *s;

	if (conn->state >= CONN_UP || conn->err || conn->next_id > 1 || conn->paths || !stalled)
		return;
	for (size_t i = 0; i < conn->hosts->nr; i++)
		if (strcmp(conn->hosts->v[i], stalled) != 0)
			memcpy(hosts.v[hosts.nr++], conn->hosts->v[i], HOST_SIZE);
	/* Last, because the daemon may only be slow. */
	if (hosts.nr < HOSTS_MAX)
		snprintf(hosts.v[hosts.nr++], HOST_SIZE, "%s", stalled);
	if (conn->ops->paths->connect(conn->rpc->transport, &hosts, conn->port, &stream_events, conn, &s) < 0)
		return;
	conn->state = CONN_OPENING;
	conn->nr_former_streams++;
	conn->ops->close(conn->stream);
	conn->stream = s;
	rpc_complete_all(conn, -ECANCELED);
	frame_parser_release(&conn->parser);
	frame_parser_init(&conn->parser, RPC_NEW_FRAME_MAX);
}

/* Without memory it does not. */
static void redial_later(struct rpc_conn *conn, const struct host_list *hosts, uint32_t timeout_ms)
{
	conn->hosts = malloc(sizeof(*hosts));
	if (!conn->hosts)
		return;
	*conn->hosts = *hosts;
	conn->redial.expired = redial;
	rpc_due_add(conn->rpc, &conn->redial, MIN(timeout_ms / 2, RPC_REDIAL_MS));
}

/* To the socket file PATH, or without one to PORT at HOST, and at OTHERS unless they are NULL. */
static int dial(struct rpc *rpc, const char *path, const char *host, const char *others, uint16_t port, uint32_t timeout_ms,
		const struct rpc_conn_events *events, void *ctx, struct rpc_conn **ret_conn)
{
	const struct transport_ops *ops = rpc->transport->ops;
	struct rpc_conn *conn = conn_new(rpc, true, timeout_ms);
	struct stream *s;
	int r;

	if (!conn)
		return -ENOMEM;
	if (path) {
		r = ops->connect_local(rpc->transport, path, &stream_events, conn, &s);
	} else if (others && *others && ops->paths) {
		const struct host_list hosts = host_list_of(host, others);

		r = ops->paths->connect(rpc->transport, &hosts, port, &stream_events, conn, &s);
		if (!r)
			redial_later(conn, &hosts, timeout_ms);
	} else {
		r = ops->connect(rpc->transport, host, port, &stream_events, conn, &s);
	}
	if (r < 0) {
		rpc_due_remove(rpc, &conn->setup);
		free(conn);
		return r;
	}
	conn->events = *events;
	conn->ctx = ctx;
	conn->port = port;
	use_stream(conn, s);
	*ret_conn = conn;
	return 0;
}

int rpc_dial(struct rpc *rpc, const char *host, uint16_t port, uint32_t timeout_ms, const struct rpc_conn_events *events,
	     void *ctx, struct rpc_conn **ret_conn)
{
	const char *others = rpc->other_hosts ? rpc->other_hosts(rpc->other_hosts_ctx, host, port) : NULL;

	return dial(rpc, NULL, host, others, port, timeout_ms, events, ctx, ret_conn);
}

int rpc_dial_only(struct rpc *rpc, const char *host, uint16_t port, uint32_t timeout_ms, const struct rpc_conn_events *events,
		  void *ctx, struct rpc_conn **ret_conn)
{
	return dial(rpc, NULL, host, NULL, port, timeout_ms, events, ctx, ret_conn);
}

int rpc_dial_path(struct rpc *rpc, const char *path, uint32_t timeout_ms, const struct rpc_conn_events *events, void *ctx,
		  struct rpc_conn **ret_conn)
{
	return dial(rpc, path, NULL, NULL, 0, timeout_ms, events, ctx, ret_conn);
}

int rpc_connect(struct rpc *rpc, const char *host, uint16_t port, uint32_t timeout_ms,
		const struct rpc_conn_events *events, void *ctx, struct rpc_conn **ret_conn)
{
	struct rpc_conn *conn = rpc_take_ahead(rpc, host, port, timeout_ms);

	if (!conn)
		return rpc_dial(rpc, host, port, timeout_ms, events, ctx, ret_conn);
	conn->events = *events;
	conn->ctx = ctx;
	*ret_conn = conn;
	return 0;
}

int rpc_connect_via(struct rpc *rpc, const char *host, uint16_t port, uint32_t node_id, uint32_t timeout_ms,
		    const struct rpc_conn_events *events, void *ctx, struct rpc_conn **ret_conn)
{
	int r = rpc_dial(rpc, host, port, timeout_ms, events, ctx, ret_conn);

	if (!r) {
		(*ret_conn)->expected = node_id;
		(*ret_conn)->via = (*ret_conn)->is_detour = true;
	}
	return r;
}

/* ---- to another process of the node ---- */

int rpc_connect_handed(struct rpc *rpc, const char *host, uint16_t port, uint32_t node_id, uint64_t recipient,
		       uint32_t timeout_ms, const struct rpc_conn_events *events, void *ctx, struct rpc_conn **ret_conn)
{
	int r = rpc_dial(rpc, host, port, timeout_ms, events, ctx, ret_conn);

	if (!r) {
		(*ret_conn)->expected = node_id;
		(*ret_conn)->recipient = recipient;
		(*ret_conn)->via = true;
	}
	return r;
}

int rpc_hand_over(struct rpc_req *rq)
{
	struct rpc_conn *conn = rq->conn;
	int fd = conn && conn->ops->descriptor ? conn->ops->descriptor(conn->stream) : -EOPNOTSUPP;

	rpc_reply(rq, fd < 0 ? fd : 0, NULL);
	/* At once, because the next bytes that arrive are the other process's. */
	if (fd >= 0)
		rpc_conn_close(conn);
	return fd;
}

int rpc_adopt(struct rpc *rpc, int fd)
{
	return rpc->transport->ops->adopt(rpc->transport, fd, rpc_accepted, rpc);
}

/* ---- for the user ---- */

void rpc_set_gate(struct rpc *rpc, rpc_gate gate, void *ctx)
{
	rpc->gate = gate;
	rpc->gate_ctx = ctx;
}

void rpc_set_other_hosts(struct rpc *rpc, rpc_other_hosts other_hosts, void *ctx)
{
	rpc->other_hosts = other_hosts;
	rpc->other_hosts_ctx = ctx;
}

void rpc_check_gate(struct rpc *rpc)
{
	struct rpc_conn *conn;
	int r;

	/* Marked, not dropped: the list stays as it is. */
	DL_FOREACH(rpc->conns, conn)
		if (conn->state == CONN_UP && !conn->err &&
		    !(gate_verdict(conn, conn->peer.node_id) == -EKEYREJECTED && rpc_ask_for_proof(conn)) &&
		    (r = rpc_conn_ask_gate(conn, conn->peer.node_id)) < 0)
			rpc_conn_fail(conn, r);
}

void rpc_set_neighbours(struct rpc *rpc, const char *const *hosts, size_t nr)
{
	rpc->nr_nodes = nr;
	if (rpc->transport->ops->prefer)
		rpc->transport->ops->prefer(rpc->transport, hosts, nr);
}

void rpc_conn_expect(struct rpc_conn *conn, uint32_t node_id)
{
	conn->expected = node_id;
	if (conn->state == CONN_UP && conn->peer.node_id != node_id)
		rpc_conn_fail(conn, -EHOSTUNREACH);
}

const struct rpc_peer *rpc_conn_peer(const struct rpc_conn *conn)
{
	return &conn->peer;
}

bool rpc_conn_is_up(const struct rpc_conn *conn)
{
	return conn->state == CONN_UP && !conn->err;
}

bool rpc_conn_is_idle(const struct rpc_conn *conn)
{
	return rpc_conn_is_up(conn) && !conn->calls && !conn->reqs && !rpc_conn_backlog(conn);
}

int rpc_conn_set_note(struct rpc_conn *conn, struct wire_blob note)
{
	void *copy = malloc(note.len ?: 1);

	if (!copy)
		return -ENOMEM;
	free(conn->note);
	conn->note = memcpy(copy, note.p, note.len);
	conn->note_len = note.len;
	return 0;
}

int rpc_gather_notes(const struct rpc *rpc, struct wire_writer *w)
{
	for (const struct rpc_conn *conn = rpc->conns; conn; conn = conn->next)
		if (conn->note && rpc_conn_is_up(conn))
			wire_put_bytes(w, conn->note, conn->note_len);
	return w->err;
}

void rpc_conn_set_data(struct rpc_conn *conn, void *data)
{
	conn->data = data;
}

void *rpc_conn_data(const struct rpc_conn *conn)
{
	return conn->data;
}

size_t rpc_conn_backlog(const struct rpc_conn *conn)
{
	return conn->ops->backlog(conn->stream);
}

uint32_t rpc_conn_silence(const struct rpc_conn *conn)
{
	const struct transport_ops *ops = conn->ops;

	return ops->silence ? ops->silence(conn->stream) : UINT32_MAX;
}
