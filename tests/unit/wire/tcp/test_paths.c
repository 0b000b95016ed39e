/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A server with three addresses on loopback. Socket filters make one of its networks fail. */
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <errno.h>
#include <linux/filter.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "common/clock.h"
#include "tests/unit/wire/rpc/rpc_fixture.h"
#include "wire/rpc/rpc_internal.h"
#include "wire/tcp/tcp_internal.h"

#define FIRST "127.0.0.2"
#define SECOND "127.0.0.3"
#define THIRD "127.0.0.4"

enum { DATA_LEN = 3 << 20, FDS = 1024, WAIT_TURNS = 6000, TURN_MS = 10 };

static struct net net;
static uint8_t *data;
static unsigned nr_equal, nr_answered;

static bool is_server_address(int (*get)(int, __SOCKADDR_ARG, socklen_t *), int fd,
			      const char *host)
{
	struct sockaddr_in a = { 0 };
	socklen_t len = sizeof(a);

	return get(fd, (struct sockaddr *)&a, &len) == 0 && a.sin_family == AF_INET &&
	       ntohs(a.sin_port) == net.port && a.sin_addr.s_addr == inet_addr(host);
}

static void drop_packets(const char *host, uint32_t from_len)
{
	struct sock_filter program[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0),
		BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, from_len, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, 0),
		BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
	};
	const struct sock_fprog filter = { sizeof(program) / sizeof(*program), program };

	for (int fd = 0; fd < FDS; fd++)
		if (is_server_address(getsockname, fd, host) ||
		    is_server_address(getpeername, fd, host))
			cr_assert_eq(setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter,
						sizeof(filter)),
				     0);
}

static void set_network(const char *host, bool works)
{
	drop_packets(host, works ? UINT32_MAX : 0);
}

static const char *other_hosts(void *ctx, const char *host, uint16_t port)
{
	(void)ctx, (void)host, (void)port;
	return SECOND "," THIRD;
}

static void serve_data(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_copy_data_req *req = msg;

	(void)ctx, (void)conn;
	rpc_reply(rq, 0, &(struct msg_copy_data_rep){ .data = { data, req->len } });
}

static void up(void)
{
	net_init(&net, true);
	data = malloc(DATA_LEN);
	fill_unpackable(data, DATA_LEN);
	net.server.rpc->self.host = FIRST;
	net.server.rpc->self.other_hosts = SECOND "," THIRD;
	net.client.rpc->self.role = RPC_ROLE_NODE;
	rpc_set_level(net.server.rpc, LEVEL_NEWEST);
	rpc_set_level(net.client.rpc, LEVEL_NEWEST);
	rpc_set_other_hosts(net.client.rpc, other_hosts, NULL);
	rpc_handle(net.server.rpc, MSG_copy_data, serve_data, NULL);
	rpc_handle(net.client.rpc, MSG_copy_data, serve_data, NULL);
	cr_assert_eq(rpc_listen(net.server.rpc, FIRST, 0, &net.port), 0);
}

static void down(void)
{
	net_release(&net);
	free(data);
}

TestSuite(paths, .init = up, .fini = down);

static bool uses(const struct rpc_conn *conn, const char *host, const char *spare)
{
	const char *has = conn->ops->paths->spare_host(conn->stream);

	return !strcmp(conn->ops->paths->host(conn->stream), host) && has &&
	       (!spare || !strcmp(has, spare));
}

/* SPARE NULL: any. */
static void wait_for(const struct rpc_conn *conn, const char *host, const char *spare)
{
	for (unsigned i = 0; i < WAIT_TURNS && !net.client.seen.nr_down && !uses(conn, host, spare);
	     i++)
		run_for(&net, TURN_MS);
	cr_assert_eq(net.client.seen.nr_down, 0);
	cr_assert(uses(conn, host, spare), "it uses %s", conn->ops->paths->host(conn->stream));
	run_for(&net, TURN_MS);
}

static struct rpc_conn *connect_to_first(void)
{
	struct rpc_conn *conn;

	cr_assert_eq(rpc_connect(net.client.rpc, FIRST, net.port, 60000, &recorder,
				 &net.client.seen, &conn),
		     0);
	cr_assert(run_until(&net, &net.client.seen.nr_up, 1));
	return conn;
}

static struct rpc_conn *connect_with_spare(void)
{
	struct rpc_conn *conn = connect_to_first();

	wait_for(conn, FIRST, SECOND);
	return conn;
}

static void got_data(void *ctx, int status, const void *msg)
{
	const struct msg_copy_data_rep *rep = msg;

	(void)ctx;
	nr_answered++;
	nr_equal += !status && rep->data.len && !memcmp(rep->data.p, data, rep->data.len);
}

static void ask(struct rpc_conn *conn, uint32_t len)
{
	cr_assert_eq(rpc_call(conn, MSG_copy_data, &(struct msg_copy_data_req){ .len = len }, 0,
			      got_data, NULL),
		     0);
}

static void must_get(unsigned nr)
{
	cr_assert(run_until(&net, &nr_answered, nr));
	cr_assert_eq(nr_equal, nr);
}

Test(paths, a_call_outlives_the_network_and_the_connection_returns)
{
	struct rpc_conn *conn = connect_with_spare();

	set_network(FIRST, false);
	ask(conn, 100);
	must_get(1);
	wait_for(conn, SECOND, THIRD);
	set_network(FIRST, true);
	wait_for(conn, FIRST, NULL);
	ask(conn, 100);
	must_get(2);
	cr_assert_eq(net.server.seen.nr_up, 1);
	cr_assert_eq(net.server.seen.nr_down, 0);
}

Test(paths, the_end_that_accepted_switches_too)
{
	struct rpc_conn *conn = connect_with_spare();

	set_network(FIRST, false);
	ask(net.server.seen.conn, 100);
	must_get(1);
	wait_for(conn, SECOND, NULL);
}

Test(paths, two_networks_fail_in_turn_under_bulk_data_in_both_directions)
{
	struct rpc_conn *conn = connect_with_spare();

	for (unsigned i = 0; i < 10; i++) {
		ask(conn, DATA_LEN);
		ask(net.server.seen.conn, DATA_LEN);
	}
	cr_assert(run_until(&net, &nr_answered, 3));
	set_network(FIRST, false);
	must_get(20);
	wait_for(conn, SECOND, THIRD);
	for (unsigned i = 0; i < 10; i++)
		ask(conn, DATA_LEN);
	cr_assert(run_until(&net, &nr_answered, 22));
	set_network(SECOND, false);
	must_get(30);
}

Test(paths, switching_between_working_sockets_keeps_the_order)
{
	struct rpc_conn *conn = connect_with_spare();

	for (unsigned round = 1; round <= 20; round++) {
		struct rpc_conn *end = round % 2 ? conn : net.server.seen.conn;

		while (!end->ops->paths->spare_host(end->stream))
			run_for(&net, TURN_MS);
		ask(conn, DATA_LEN);
		ask(net.server.seen.conn, DATA_LEN);
		for (unsigned i = 0; i < round % 7; i++)
			uv_run(&net.loop, UV_RUN_NOWAIT);
		end->ops->paths->use_spare(end->stream);
		must_get(2 * round);
	}
}

Test(paths, a_new_connection_takes_another_address)
{
	struct rpc_conn *conn;

	set_network(FIRST, false);
	set_network(SECOND, false);
	conn = connect_to_first();
	cr_assert(strstr(rpc_conn_peer(conn)->address, THIRD));
	ask(conn, 100);
	must_get(1);
}

static void must_connect_despite_drops(uint32_t from_len)
{
	struct rpc_conn *conn;

	drop_packets(FIRST, from_len);
	conn = connect_to_first();
	cr_assert(strstr(rpc_conn_peer(conn)->address, SECOND));
	ask(conn, 100);
	must_get(1);
}

Test(paths, a_handshake_that_stalls_at_once_starts_over_elsewhere)
{
	must_connect_despite_drops(100);
}

Test(paths, so_does_one_that_stalls_at_the_certificate)
{
	must_connect_despite_drops(500);
}

Test(paths, a_dial_fails_when_all_addresses_refuse)
{
	struct rpc_conn *conn;

	cr_assert_eq(rpc_connect(net.client.rpc, FIRST, 1, 60000, &recorder, &net.client.seen,
				 &conn),
		     0);
	cr_assert(run_until(&net, &net.client.seen.nr_down, 1));
	cr_assert_eq(net.client.seen.err, -ECONNREFUSED);
}

Test(paths, a_close_arrives_although_the_spare_network_is_down)
{
	struct rpc_conn *conn = connect_with_spare();

	set_network(SECOND, false);
	rpc_conn_close(conn);
	cr_assert(run_until(&net, &net.server.seen.nr_down, 1));
	cr_assert_eq(net.server.seen.err, -ECONNRESET);
}

Test(paths, a_dead_machine_is_silent)
{
	struct rpc_conn *conn = connect_with_spare();

	cr_assert_eq(rpc_conn_silence(conn), 0);
	set_network(FIRST, false);
	set_network(SECOND, false);
	set_network(THIRD, false);
	ask(conn, 100);
	run_for(&net, 1);
	run_for(&net, 400);
	cr_assert_geq(rpc_conn_silence(conn), 300);
}

static struct rpc_conn *connect_without_spare(void)
{
	net.server.rpc->self.other_hosts = NULL;
	rpc_set_other_hosts(net.client.rpc, NULL, NULL);
	return connect_to_first();
}

Test(paths, lost_packets_are_sent_again_every_second)
{
	struct rpc_conn *conn = connect_without_spare();
	const int fd = tcp_stream_socket(conn->stream);
	struct tcp_info info;
	int max_ms;

	if (getsockopt(fd, IPPROTO_TCP, TCP_RTO_MAX_MS, &max_ms, &(socklen_t){ sizeof(max_ms) }))
		cr_skip_test("needs TCP_RTO_MAX_MS of Linux 6.15");
	set_network(FIRST, false);
	ask(conn, 100);
	run_for(&net, 2500);
	cr_assert_eq(getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){ sizeof(info) }), 0);
	cr_assert_gt(info.tcpi_retransmits, 0);
	cr_assert_leq(info.tcpi_rto, 1000000);
}

Test(paths, the_idle_time_of_a_single_socket_is_no_silence)
{
	struct rpc_conn *conn = connect_without_spare();
	uint64_t asked_ms;
	uint32_t silence_ms;

	run_for(&net, 1000);
	set_network(FIRST, false);
	asked_ms = monotonic_ms();
	ask(conn, 100);
	run_for(&net, 1);
	silence_ms = rpc_conn_silence(conn);
	cr_assert_leq(silence_ms, monotonic_ms() - asked_ms);

	/* A further request does not start the count again. */
	run_for(&net, 400);
	ask(conn, 100);
	run_for(&net, 1);
	cr_assert_geq(rpc_conn_silence(conn), 300);
}

Test(paths, another_node_cannot_join_with_the_ticket)
{
	const struct rpc_self self = { .role = RPC_ROLE_NONE, .node_name = "" };
	struct rpc_conn *conn = connect_with_spare(), *other;
	struct side third = { 0 };

	make_node(net.dir, "node3", "ca", 3);
	third.tls = load_node(net.dir, "node3");
	cr_assert_eq(rpc_new(&net.loop, &self, third.tls, &third.rpc), 0);
	cr_assert_eq(rpc_connect(third.rpc, THIRD, net.port, 60000, &recorder, &third.seen, &other),
		     0);
	cr_assert(run_until(&net, &third.seen.nr_up, 1));
	cr_assert_eq(rpc_call(other, MSG_path_join, &(struct msg_path_join_req){ conn->ticket }, 0,
			      got_data, NULL),
		     0);
	cr_assert(run_until(&net, &nr_answered, 1));
	rpc_free(third.rpc);
	run_for(&net, 100);
	cr_assert(uses(conn, FIRST, SECOND));
	tls_identity_free(third.tls);
}
