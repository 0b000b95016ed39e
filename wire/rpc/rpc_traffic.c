/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Counts the bytes of bulk connections for `links_get`. Loop thread only.
 *
 * Each connection is counted once, by the daemon that accepted it. So the traffic of mounts and of
 * short-lived programs is included, and the counts need no lock: branches accept nothing.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "wire/rdma/host.h"
#include "wire/rdma/port.h"
#include "wire/rpc/rpc_internal.h"

enum { DEVICE_CHECK_MS = 60000 };

static bool is_counted(const struct rpc_conn *conn)
{
	return conn->rdma.is_bulk && !conn->dialled;
}

/* The row for the peer of CONN. NULL: out of memory. */
static struct wire_link_traffic *row_of(struct rpc_links *links, const struct rpc_conn *conn)
{
	const struct wire_link_traffic new = { conn->peer.node_id, (uint8_t)conn->peer.role };

	for (size_t i = 0; i < links->nr; i++)
		if (links->v[i].node == conn->peer.node_id && links->v[i].role == conn->peer.role)
			return &links->v[i];
	return ARRAY_ADD(links->v, links->nr, new) ? NULL : &links->v[links->nr - 1];
}

static void add_counts(struct wire_link_traffic *row, const struct rpc_conn *conn)
{
	struct stream_traffic traffic = conn->ops->rdma->traffic(conn->stream);

	row->tcp_bytes += traffic.tcp_bytes;
	row->rdma_bytes += traffic.rdma_bytes;
	row->fallbacks += conn->rdma.nr_fallbacks;
}

void rpc_count_closed(struct rpc_conn *conn)
{
	struct wire_link_traffic *row = is_counted(conn) ? row_of(&conn->rpc->closed, conn) : NULL;

	if (row)
		add_counts(row, conn);
}

static void add_open(struct wire_link_traffic *row, const struct rpc_conn *conn)
{
	add_counts(row, conn);
	row->connections++;
	row->on_rdma += conn->rdma.state == RPC_RDMA_ACTIVE;
	row->required |= conn->rdma.peer_requires ||
			 rdma_host_mode(conn->rpc->rdma) == RDMA_REQUIRE;
	if (conn->rdma.obstacle) {
		row->obstacle = conn->rdma.obstacle;
		row->obstacle_node = conn->rdma.obstacle_node;
	}
}

static int pack_links(const struct rpc *rpc, struct wire_writer *out)
{
	struct rpc_links all = { calloc(rpc->closed.nr + 1, sizeof(*all.v)), rpc->closed.nr };
	int r = all.v ? 0 : -ENOMEM;

	if (!r && all.nr)
		memcpy(all.v, rpc->closed.v, all.nr * sizeof(*all.v));
	for (const struct rpc_conn *conn = rpc->conns; conn && !r; conn = conn->next) {
		struct wire_link_traffic *row;

		if (!is_counted(conn))
			continue;
		row = row_of(&all, conn);
		if (row)
			add_open(row, conn);
		else
			r = -ENOMEM;
	}
	for (size_t i = 0; i < all.nr && !r; i++)
		r = wire_put_link_traffic(out, &all.v[i]);
	free(all.v);
	return r;
}

/* Opening a device holds up the event loop, so a good result is kept while a port is active. */
static enum rdma_obstacle check_device(struct rpc *rpc)
{
	enum rdma_obstacle obstacle;

	if (uv_now(rpc->loop) < rpc->device_checked_until_ms && !rdma_port_any_active())
		return RDMA_USABLE;
	obstacle = rdma_host_check(rdma_host_mode(rpc->rdma), rpc->device);
	rpc->device_checked_until_ms = obstacle ? 0 : uv_now(rpc->loop) + DEVICE_CHECK_MS;
	return obstacle;
}

void rpc_serve_links(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct rpc *rpc = conn->rpc;
	struct msg_links_get_rep rep = { (uint8_t)rdma_host_mode(rpc->rdma),
					 (uint8_t)check_device(rpc), rpc->device };
	struct wire_writer rows = { 0 };
	int r = pack_links(rpc, &rows);

	(void)ctx, (void)msg;
	rep.links = (struct wire_blob){ rows.buf, (uint32_t)rows.len };
	rpc_reply(rq, r, &rep);
	wire_writer_release(&rows);
}
