/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Decides which connections move to RDMA, and negotiates it. Loop thread only.
 *
 * Only the end that dialled makes an offer, because only it knows whether the connection passes
 * through a relay. Without a queue pair it sends the reason instead, for `links_get`.
 */
#include <errno.h>

#include "common/log.h"
#include "wire/rdma/host.h"
#include "wire/rpc/rpc_internal.h"

enum {
	BULK_BYTES = 256 << 10, /* within BULK_MS make a bulk connection */
	BULK_MS = 5000,
	RETRY_MS = 60000,
};

static enum rdma_mode mode_of(const struct rpc_conn *conn)
{
	return rdma_host_mode(conn->rpc->rdma);
}

static bool is_eligible(const struct rpc_conn *conn)
{
	return conn->rpc->rdma && conn->ops->rdma && conn->state == CONN_UP && conn->is_proven &&
	       !conn->is_detour && conn->peer.node_id != conn->rpc->self.node_id;
}

/* In the mode `auto`, these are no faults. */
static bool is_ordinary(unsigned obstacle)
{
	return obstacle == RDMA_SWITCHED_OFF || obstacle == RDMA_NOT_BUILT ||
	       obstacle == RDMA_NO_DEVICE || obstacle == RDMA_NOT_OFFERED;
}

static void log_tcp(const struct rpc_conn *conn, unsigned obstacle, uint32_t node)
{
	const char *where = !node		       ? "" :
			    node == conn->peer.node_id ? " on that node" :
							 " on this node";

	if (mode_of(conn) == RDMA_REQUIRE)
		log_error("wire",
			  "%s (%s): RDMA is required, but the connection uses TCP: %s%s. %s",
			  conn->peer.address, conn->peer.node_name, rdma_obstacle_text(obstacle),
			  where, rdma_obstacle_remedy(obstacle));
	else if (obstacle != conn->rdma.obstacle && !is_ordinary(obstacle))
		log_warn("wire", "%s (%s): the connection uses TCP: %s%s. %s", conn->peer.address,
			 conn->peer.node_name, rdma_obstacle_text(obstacle), where,
			 rdma_obstacle_remedy(obstacle));
}

/* NODE has the obstacle; 0: it lies between the two. */
static void stay_on_tcp(struct rpc_conn *conn, unsigned obstacle, uint32_t node)
{
	log_tcp(conn, obstacle, node);
	conn->rdma.state = RPC_RDMA_TCP;
	conn->rdma.obstacle = (uint8_t)obstacle;
	conn->rdma.obstacle_node = node;
	conn->rdma.retry_ms = uv_now(conn->rpc->loop) + RETRY_MS;
}

void rpc_rdma_changed(void *ctx, enum rdma_obstacle obstacle)
{
	struct rpc_conn *conn = ctx;

	if (obstacle) {
		conn->rdma.nr_fallbacks += conn->rdma.state == RPC_RDMA_ACTIVE;
		stay_on_tcp(conn, obstacle, 0);
		return;
	}
	if (conn->rdma.obstacle)
		log_info("wire", "%s (%s): the connection uses RDMA now", conn->peer.address,
			 conn->peer.node_name);
	conn->rdma.state = RPC_RDMA_ACTIVE;
	conn->rdma.obstacle = RDMA_USABLE;
	conn->rdma.obstacle_node = 0;
}

static enum rdma_obstacle open_queue_pair(struct rpc_conn *conn,
					  const struct wire_rdma_address *peer,
					  struct wire_rdma_address *ret_address)
{
	if (mode_of(conn) == RDMA_OFF)
		return RDMA_SWITCHED_OFF;
	return conn->ops->rdma->open(conn->stream, conn->rpc->rdma, peer, ret_address);
}

/* ---- the end that dialled ---- */

static void offer_answered(void *ctx, int status, const void *msg)
{
	const struct msg_rdma_connect_rep *rep = msg;
	struct rpc_conn *conn = ctx;
	enum rdma_obstacle obstacle;

	conn->rdma.is_calling = false;
	if (conn->state != CONN_UP || conn->rdma.state != RPC_RDMA_CONNECTING)
		return;
	if (status < 0 || rep->obstacle) {
		conn->ops->rdma->cancel(conn->stream);
		stay_on_tcp(conn, status < 0 ? RDMA_NOT_OFFERED : rep->obstacle,
			    conn->peer.node_id);
		return;
	}
	obstacle = conn->ops->rdma->connect(conn->stream, &rep->address, true);
	if (obstacle)
		stay_on_tcp(conn, obstacle, 0);
}

static void offer(struct rpc_conn *conn)
{
	struct msg_rdma_connect_req req = { .required = mode_of(conn) == RDMA_REQUIRE };

	req.obstacle = (uint8_t)open_queue_pair(conn, NULL, &req.address);
	if (rpc_call(conn, MSG_rdma_connect, &req, 0, offer_answered, conn) < 0) {
		conn->ops->rdma->cancel(conn->stream);
		conn->rdma.retry_ms = uv_now(conn->rpc->loop) + BULK_MS;
		return;
	}
	conn->rdma.is_calling = true;
	conn->rdma.state = RPC_RDMA_CONNECTING;
	if (req.obstacle)
		stay_on_tcp(conn, req.obstacle, conn->rpc->self.node_id);
}

/* ---- the end that accepted ---- */

static void serve_connect(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_rdma_connect_req *req = msg;
	struct msg_rdma_connect_rep rep = { req->obstacle };
	uint32_t node = conn->peer.node_id;

	(void)ctx;
	if (!is_eligible(conn) || conn->dialled || conn->rdma.state != RPC_RDMA_TCP) {
		rpc_reply(rq, -EINVAL, NULL);
		return;
	}
	conn->rdma.is_bulk = true;
	conn->rdma.peer_requires = req->required;
	if (!rep.obstacle) {
		rep.obstacle = (uint8_t)open_queue_pair(conn, &req->address, &rep.address);
		node = rep.obstacle == RDMA_OTHER_FABRIC ? 0 : conn->rpc->self.node_id;
	}
	if (!rep.obstacle) {
		rep.obstacle = (uint8_t)conn->ops->rdma->connect(conn->stream, &req->address,
								 false);
		node = 0;
	}
	if (rep.obstacle)
		stay_on_tcp(conn, rep.obstacle, node);
	else
		conn->rdma.state = RPC_RDMA_CONNECTING;
	rpc_reply(rq, 0, &rep);
}

/* The offer follows the first bulk data, so it is missing only after some time. */
static void await_offer(struct rpc_conn *conn, uint64_t now_ms)
{
	if (!conn->rdma.is_bulk)
		conn->rdma.retry_ms = now_ms + BULK_MS;
	else if (!conn->rdma.obstacle)
		stay_on_tcp(conn, RDMA_NOT_OFFERED, conn->peer.node_id);
}

/* ---- both ---- */

static bool carries_bulk(struct rpc_conn *conn, uint64_t now_ms)
{
	struct stream_traffic traffic = conn->ops->rdma->traffic(conn->stream);
	struct rpc_rdma *r = &conn->rdma;

	if (now_ms - r->window_ms > BULK_MS) {
		r->window_ms = now_ms;
		r->window_bytes = r->seen_bytes;
	}
	r->seen_bytes = traffic.tcp_bytes;
	return traffic.tcp_bytes >= r->window_bytes + BULK_BYTES;
}

void rpc_rdma_notice_traffic(struct rpc_conn *conn)
{
	uint64_t now_ms = uv_now(conn->rpc->loop);

	if (conn->rdma.state != RPC_RDMA_TCP || conn->err || !is_eligible(conn) ||
	    !carries_bulk(conn, now_ms) || now_ms < conn->rdma.retry_ms)
		return;
	if (!conn->dialled)
		await_offer(conn, now_ms);
	else if (!conn->rdma.is_calling)
		offer(conn);
	conn->rdma.is_bulk = true;
}

void rpc_conn_expect_bulk(struct rpc_conn *conn)
{
	if (conn->rdma.is_bulk || conn->err || !conn->dialled || !is_eligible(conn))
		return;
	offer(conn);
	conn->rdma.is_bulk = true;
}

void rpc_use_rdma(struct rpc *rpc, struct rdma_host *host)
{
	if (!host)
		return;
	rpc->rdma = rdma_host_ref(host);
	rpc_handle(rpc, MSG_rdma_connect, serve_connect, NULL);
	rpc_handle(rpc, MSG_links_get, rpc_serve_links, NULL);
}

int rpc_inherit_rdma(struct rpc *rpc)
{
	struct rdma_host *host = rdma_host_new(rdma_mode_inherited());

	if (!host)
		return -ENOMEM;
	rpc_use_rdma(rpc, host);
	rdma_host_unref(host);
	return 0;
}
