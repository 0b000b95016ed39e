/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A gateway's requests, and the packets between its stays and the node's network. */
#include "migrate/net/forward/gateway.h"

#include <errno.h>
#include <sys/epoll.h>
#include <utlist.h>

#include "cluster/client/peers.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "migrate/net/forward/network.h"
#include "migrate/net/inet_datagram.h"
#include "common/net/inet_diag.h"
#include "common/net/netns.h"

enum { TICK_MS = 1000, ASK_TIMEOUT_MS = 5000, UDP_BATCH = 64 };
/* After a reboot, the tunnels of all jobs have found their gateways within this time. */
enum { SETTLE_MS = 10000 };

/* ---- stays ---- */

static struct stay *stay_of(const struct gateway *g, const struct rpc_conn *conn)
{
	struct stay *stay;

	LL_SEARCH_SCALAR(g->stays, stay, link.conn, conn);
	return stay;
}

static bool is_settled(const struct gateway *g)
{
	return uv_now(&g->f->loop) - g->started_at_ms > SETTLE_MS;
}

struct question {
	struct gateway *g;
	uint64_t stay;
};

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_forward_known_rep *rep = msg;
	struct question *q = ctx;
	struct stay *stay = gateway_stay(q->g, q->stay);

	if (stay && !stay->link.conn && !status && !rep->known)
		gateway_end_stay(q->g, stay);
	free(q);
}

static void ask(void *ctx, int status, struct rpc_conn *conn)
{
	const struct question *q = ctx;

	if (!status)
		status = rpc_call(conn, MSG_forward_known,
				  &(struct msg_forward_known_req){ q->stay }, ASK_TIMEOUT_MS,
				  answered, ctx);
	if (status)
		answered(ctx, status, &(struct msg_forward_known_rep){ 0 });
}

/* A stay without a connection may have ended with its node, or unheard. */
static void check_stay(struct gateway *g, struct stay *stay)
{
	struct question *q;

	if (config_node_was_removed(g->f->client.config, stay->node)) {
		gateway_end_stay(g, stay);
		return;
	}
	q = stay->link.conn ? NULL : malloc(sizeof(*q));
	if (!q)
		return;
	*q = (struct question){ g, stay->id };
	peers_get(g->peers, config_node_by_id(g->f->client.config, stay->node), ask, q);
}

/* Runs after the loop has handled what arrived, and before the rpc sends. */
static void flush(uv_check_t *check)
{
	struct gateway *g = check->data;

	ports_update_tap(g);
	for (struct stay *stay = g->stays; stay; stay = stay->next)
		link_flush(&stay->link);
	if (!g->stays)
		forwarder_exit(g->f);
}

static void tick(uv_timer_t *timer)
{
	struct gateway *g = timer->data;
	struct stay *stay, *next;

	forwarder_refresh(g->f);
	if (g->move.abort_at_ms && uv_now(timer->loop) >= g->move.abort_at_ms)
		move_abort(g);
	/* The stay of the record may have ended, while others have yet to attach again. */
	if (!g->f->rec.is_shared || is_settled(g))
		LL_FOREACH_SAFE(g->stays, stay, next)
			check_stay(g, stay);
	flush(&g->flush);
}

/* ---- packets ---- */

static void from_network(void *ctx, const struct inet_packet *p)
{
	struct gateway *g = ctx;
	struct claim *c = claims_receiver(&g->claims, p);
	struct stay *stay;

	/* The peer uses its port again, so the connection that stayed behind has ended. */
	if (c && c->key.peer.port && !c->is_moving && inet_packet_is_syn(p) &&
	    !gateway_is_current(g, c->stay)) {
		ports_release(g, c);
		c = claims_receiver(&g->claims, p);
	}
	if (!c)
		return;
	move_keep(g, c, p);
	stay = gateway_stay(g, c->stay);
	if (stay && stay->is_live)
		link_add(&stay->link, p);
}

static void udp_readable(uv_poll_t *poll, int status, int events)
{
	struct gateway *g = poll->data;
	struct epoll_event ready[UDP_BATCH];
	int n = epoll_wait(g->udp_epoll, ready, UDP_BATCH, 0);

	(void)status;
	(void)events;
	for (int i = 0; i < n; i++) {
		const struct shadow *s = ready[i].data.ptr;
		const struct inet_end *local = &s->claim->key.local;

		if (ready[i].events & EPOLLERR)
			inet_datagram_receive(s->fd, local, MSG_ERRQUEUE, from_network, g);
		for (int k = 0;
		     k < UDP_BATCH && !inet_datagram_receive(s->fd, local, 0, from_network, g); k++)
			;
	}
}

struct sender {
	struct gateway *g;
	const struct stay *stay;
};

static void from_job(void *ctx, const struct inet_packet *p)
{
	const struct sender *from = ctx;
	struct gateway *g = from->g;
	const struct claim *c = claims_sender(&g->claims, from->stay->id, p);
	struct inet_key port;

	/* The job has bound a port since its last report. */
	if (!c && !from->stay->has_left && claims_wanted_port(&g->claims, p, &port) &&
	    !ports_grant(g, from->stay->id, &port) && !ports_update_tap(g))
		c = claims_sender(&g->claims, from->stay->id, p);
	if (!c || !c->shadows)
		return;
	if (p->protocol == IPPROTO_TCP)
		inet_raw_send(&g->raw, p);
	/* The first try can fail with the ICMP error about an earlier datagram. */
	else if (inet_datagram_send(c->shadows->fd, c->shadows->family, p))
		inet_datagram_send(c->shadows->fd, c->shadows->family, p);
}

static void on_packets(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct sender from = { ctx, stay_of(ctx, conn) };

	(void)rq;
	if (from.stay && from.stay->is_live)
		link_each(&((const struct msg_forward_packets_req *)msg)->packets, from_job, &from);
}

/* ---- requests ---- */

/* Empty if the tunnel has to keep the ports that it has. */
static struct wire_blob take_ephemeral(struct stay *stay)
{
	const bool is_news = stay->ephemeral_changed && stay->nr_ephemeral;

	stay->ephemeral_changed = false;
	return (struct wire_blob){ stay->ephemeral.bits,
				   is_news ? sizeof(stay->ephemeral.bits) : 0 };
}

/* A gateway that was started again must not take the port of another job's listener. */
static void reserve(struct gateway *g, struct stay *stay, unsigned wanted)
{
	if (!stay->has_left && (stay->nr_ephemeral || is_settled(g)))
		ports_reserve(g, stay, wanted);
}

static int attach(struct gateway *g, struct rpc_conn *conn,
		  const struct msg_forward_attach_req *req)
{
	uint32_t node = rpc_conn_peer(conn)->node_id;
	struct stay *stay = gateway_stay(g, req->stay);

	/* A gateway that was started again knows only one stay. */
	if (!stay && req->is_live && req->stay != STAY_HERE)
		stay = gateway_add_stay(g, req->stay, node, req->moves);
	if (!stay || stay->node != node || stay_of(g, conn))
		return -ESRCH;
	rpc_conn_close(stay->link.conn);
	stay->link.conn = conn;
	reserve(g, stay, 0);
	stay->ephemeral_changed = true;
	return ports_update_tap(g);
}

static void on_attach(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct gateway *g = ctx;
	struct wire_writer network;
	int r = attach(g, conn, msg);

	wire_writer_init(&network);
	r = r ? r : network_describe(&network, &g->claims);
	if (r)
		rpc_reply(rq, r, NULL);
	else
		rpc_reply(rq, 0,
			  &(struct msg_forward_attach_rep){ wire_blob_of(&network),
							    take_ephemeral(stay_of(g, conn)) });
	wire_writer_release(&network);
}

static void on_report(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_forward_report_req *req = msg;
	struct gateway *g = ctx;
	struct stay *stay = stay_of(g, conn);
	struct wire_writer denied, taken;

	if (!stay || !stay->is_live) {
		rpc_reply(rq, -ESRCH, NULL);
		return;
	}
	wire_writer_init(&denied);
	wire_writer_init(&taken);
	ports_report(g, stay, &req->sockets, &denied);
	reserve(g, stay, req->nr_ephemeral);
	ports_update_tap(g);
	ports_list_taken(g, &taken);
	rpc_reply(rq, 0,
		  &(struct msg_forward_report_rep){
			  .is_current = !stay->has_left,
			  .denied = wire_blob_of(&denied),
			  .taken = wire_blob_of(&taken),
			  .ephemeral = take_ephemeral(stay),
		  });
	wire_writer_release(&denied);
	wire_writer_release(&taken);
}

static void on_step(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_forward_step_req *step = msg;
	struct stay *stay = stay_of(ctx, conn);
	int r = stay ? 0 : -ESRCH;

	if (stay && step->step == STEP_END)
		gateway_end_stay(ctx, stay);
	else if (stay)
		r = move_step(ctx, stay->id, step);
	rpc_reply(rq, r, NULL);
}

static void on_local_step(void *ctx, int caller, const struct msg_forward_step_req *step, int fd)
{
	struct gateway *g = ctx;

	if (step->step == STEP_CONNECT)
		steps_answer(caller, rpc_adopt(g->f->client.rpc, fd));
	else
		steps_answer(caller, move_step(g, STAY_HERE, step));
}

static void conn_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct stay *stay = stay_of(ctx, conn);

	(void)err;
	if (stay)
		stay->link.conn = NULL;
}

/* ---- start ---- */

static int open_sockets(struct gateway *g)
{
	struct forwarder *f = g->f;
	/* The firewall sees the job's packets as its user's. */
	const struct socket_owner own = socket_owner_set(g->owner);
	int r = inet_raw_open(&g->raw, NETNS_HERE, 0);

	socket_owner_set(own);
	g->diag = inet_diag_open(NETNS_HERE);
	g->udp_epoll = epoll_create1(EPOLL_CLOEXEC);
	r = r ? r : tap_new(&f->loop, from_network, g, &g->tap);
	r = r ? r : uv_poll_init(&f->loop, &g->udp_poll, g->udp_epoll);
	return r ? r : uv_poll_start(&g->udp_poll, UV_READABLE, udp_readable);
}

int gateway_run(struct forwarder *f)
{
	static struct gateway gateway;
	struct gateway *g = &gateway;
	int r;

	g->f = f;
	g->started_at_ms = uv_now(&f->loop);
	g->owner = (struct socket_owner){ f->rec.uid, f->rec.gid };
	g->udp_poll.data = g->flush.data = g->tick.data = g->uncover.data = g;
	if (!f->rec.may_bind_low)
		g->claims.lowest_port = (uint16_t)network_setting("ip_unprivileged_port_start",
								  IPPORT_RESERVED);
	r = open_sockets(g);
	r = r ? r :
		peers_new(&(struct peers_conf){ f->client.rpc, PORT_MIGRATE, ASK_TIMEOUT_MS, NULL,
						g },
			  &g->peers);
	if (r)
		return r;
	if (!gateway_add_stay(g, f->rec.stay, f->rec.node, f->rec.moves))
		return -ENOMEM;
	rpc_on_accept(f->client.rpc, &(struct rpc_conn_events){ .down = conn_down }, g);
	rpc_handle(f->client.rpc, MSG_forward_attach, on_attach, g);
	rpc_handle(f->client.rpc, MSG_forward_packets, on_packets, g);
	rpc_handle(f->client.rpc, MSG_forward_report, on_report, g);
	rpc_handle(f->client.rpc, MSG_forward_step, on_step, g);
	uv_check_init(&f->loop, &g->flush);
	uv_check_start(&g->flush, flush);
	uv_timer_init(&f->loop, &g->uncover);
	uv_timer_init(&f->loop, &g->tick);
	uv_timer_start(&g->tick, tick, TICK_MS, TICK_MS);
	return forwarder_run(f, on_local_step, g);
}
