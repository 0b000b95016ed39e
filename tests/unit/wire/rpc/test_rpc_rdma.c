/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which connections negotiate RDMA, and what `links_get` says of them. It needs no device. */
#include <criterion/criterion.h>
#include <errno.h>

#include "tests/unit/wire/rpc/rpc_fixture.h"
#include "wire/rdma/host.h"

enum { BULK = 300 << 10 };

static struct net net;
static unsigned nr_done, nr_links, nr_offers;
static struct wire_link_traffic row;

static void serve_write(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)ctx, (void)conn, (void)msg;
	rpc_reply(rq, 0, &(struct msg_write_rep){ 0 });
}

static void start(void)
{
	net_init(&net, true);
	rpc_handle(net.server.rpc, MSG_write, serve_write, NULL);
}

static void finish(void)
{
	net_release(&net);
}

TestSuite(rpc_rdma, .init = start, .fini = finish);

static void use_mode(const struct side *side, enum rdma_mode mode)
{
	struct rdma_host *host = rdma_host_new(mode);

	cr_assert(host);
	rpc_use_rdma(side->rpc, host);
	rdma_host_unref(host);
}

static void succeeded(void *ctx, int status, const void *rep)
{
	(void)ctx, (void)rep;
	cr_expect_eq(status, 0);
	nr_done++;
}

static void write_bytes(struct rpc_conn *conn, uint32_t len)
{
	static uint8_t data[BULK];
	struct msg_write_req req = { .data = { data, len } };

	fill_unpackable(data, len);
	cr_assert_eq(rpc_call(conn, MSG_write, &req, 0, succeeded, NULL), 0);
	cr_assert(run_until(&net, &nr_done, nr_done + 1));
}

static void take_links(void *ctx, int status, const void *msg)
{
	const struct msg_links_get_rep *rep = msg;
	struct wire_reader rows;

	cr_assert_eq(status, 0);
	rows = (struct wire_reader){ rep->links.p, (const uint8_t *)rep->links.p + rep->links.len };
	for (nr_links = 0; rows.p < rows.end; nr_links++)
		cr_assert_eq(wire_get_link_traffic(&rows, &row), 0);
	succeeded(ctx, status, msg);
}

static void get_links(struct rpc_conn *conn)
{
	cr_assert_eq(rpc_call(conn, MSG_links_get, &(struct msg_links_get_req){}, 0, take_links,
			      NULL),
		     0);
	cr_assert(run_until(&net, &nr_done, nr_done + 1));
}

Test(rpc_rdma, only_bulk_connections_count_and_their_bytes_outlast_them)
{
	struct rpc_conn *conn;

	use_mode(&net.server, RDMA_REQUIRE);
	use_mode(&net.client, RDMA_OFF);
	conn = dial(&net);
	write_bytes(conn, 1000);
	get_links(conn);
	cr_expect_eq(nr_links, 0);

	write_bytes(conn, BULK);
	get_links(conn);
	cr_assert_eq(nr_links, 1);
	cr_expect(row.node == 2 && row.role == RPC_ROLE_CLIENT && row.required);
	cr_expect(row.connections == 1 && row.on_rdma == 0 && row.rdma_bytes == 0);
	cr_expect(row.obstacle == RDMA_SWITCHED_OFF && row.obstacle_node == 2);

	rpc_conn_close(conn);
	cr_assert(run_until(&net, &net.server.seen.nr_down, 1));
	get_links(dial(&net));
	cr_assert_eq(nr_links, 1);
	cr_expect(row.connections == 0 && row.tcp_bytes > BULK && row.tcp_bytes < 2ULL * BULK);
}

static void refuse_offer(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)ctx, (void)conn, (void)msg;
	nr_offers++;
	rpc_reply(rq, -ENOSYS, NULL);
}

Test(rpc_rdma, an_old_peer_stays_on_tcp_and_is_not_asked_at_every_write)
{
	struct rpc_conn *conn;

	use_mode(&net.client, RDMA_AUTO);
	rpc_handle(net.server.rpc, MSG_rdma_connect, refuse_offer, NULL);
	conn = dial(&net);
	for (int i = 0; i < 5; i++)
		write_bytes(conn, BULK);
	cr_expect(nr_offers >= 1 && nr_offers < 5);
	cr_expect(rpc_conn_is_up(conn));
}

static void take_obstacle(void *ctx, int status, const void *msg)
{
	succeeded(ctx, status, msg);
	*(uint8_t *)ctx = status ? 0 : ((const struct msg_rdma_connect_rep *)msg)->obstacle;
}

Test(rpc_rdma, a_daemon_with_rdma_off_declines_an_offer)
{
	struct msg_rdma_connect_req req = { .required = 1 };
	struct rpc_conn *conn;
	uint8_t obstacle = 0;

	use_mode(&net.server, RDMA_OFF);
	conn = dial(&net);
	cr_assert_eq(rpc_call(conn, MSG_rdma_connect, &req, 0, take_obstacle, &obstacle), 0);
	cr_assert(run_until(&net, &nr_done, 1));
	cr_expect_eq(obstacle, RDMA_SWITCHED_OFF);
	get_links(conn);
	cr_expect(row.obstacle_node == 1 && row.required);
}

Test(rdma_host, bounds_the_queue_pairs)
{
	struct rdma_host *host = rdma_host_new(RDMA_AUTO);

	for (int i = 0; i < RDMA_QUEUE_PAIRS_MAX; i++)
		cr_assert(rdma_host_reserve(host));
	cr_expect_not(rdma_host_reserve(host));
	rdma_host_unreserve(host);
	cr_expect(rdma_host_reserve(host));
	cr_expect_not(rdma_host_reserve(host));
	rdma_host_unref(host);
}
