/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A client of node 1 reaches the daemon of node 1 through its Unix socket, or else through TCP. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "tests/unit/wire/rpc/rpc_fixture.h"

enum { NOBODY = 65534, LARGE = 9 << 20 };

static struct net net;
static struct sockaddr_un file = { .sun_family = AF_UNIX };

static void up(void)
{
	net_init(&net, true);
	rpc_free(net.client.rpc);
	tls_identity_free(net.client.tls);
	net.client.tls = load_node(net.dir, "node1");
	net.client.self = (struct rpc_self){ NET_CLUSTER, 1, RPC_ROLE_NODE, "node1" };
	cr_assert_eq(rpc_new(&net.loop, &net.client.self, net.client.tls, &net.client.rpc), 0);
	snprintf(file.sun_path, sizeof(file.sun_path), "%s/files-%016x-1.sock", net.dir,
		 NET_CLUSTER);
}

static void down(void)
{
	net_release(&net);
}

TestSuite(local, .init = up, .fini = down);

static void start_dial(void)
{
	struct rpc_conn *conn;

	cr_assert_eq(rpc_connect_local(net.client.rpc, net.dir, "127.0.0.1", net.port, 60000,
				       &recorder, &net.client.seen, &conn),
		     0);
	cr_assert_eq(net.client.seen.nr_up + net.client.seen.nr_down, 0);
}

static bool connects_locally(void)
{
	start_dial();
	cr_assert(run_until(&net, &net.client.seen.nr_up, 1));
	return !strncmp(rpc_conn_peer(net.client.seen.conn)->address, "local:", 6);
}

static int bound_socket(void)
{
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);

	cr_assert_eq(bind(fd, (struct sockaddr *)&file, sizeof(file)), 0);
	return fd;
}

static uint8_t *large;

static void serve_data(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)ctx, (void)conn, (void)msg;
	rpc_reply(rq, 0, &(struct msg_copy_data_rep){ .data = { large, LARGE } });
}

static void data_done(void *ctx, int status, const void *msg)
{
	const struct msg_copy_data_rep *rep = msg;

	cr_assert_eq(status, 0);
	cr_assert(rep->data.len == LARGE && !memcmp(rep->data.p, large, LARGE));
	++*(unsigned *)ctx;
}

Test(local, carries_replies_that_exceed_the_socket_buffer)
{
	const struct msg_copy_data_req req = { .len = LARGE };
	unsigned nr_done = 0;

	large = malloc(LARGE);
	fill_unpackable(large, LARGE);
	rpc_handle(net.server.rpc, MSG_copy_data, serve_data, NULL);
	cr_assert_eq(rpc_listen_local(net.server.rpc, net.dir), 0);
	cr_assert(connects_locally());
	for (int i = 0; i < 3; i++)
		cr_assert_eq(rpc_call(net.client.seen.conn, MSG_copy_data, &req, 0, data_done,
				      &nr_done),
			     0);
	cr_assert(run_until(&net, &nr_done, 3));
	cr_expect(rpc_conn_machine_answers(net.client.seen.conn));
	free(large);
}

Test(local, socket_is_private_and_goes_with_the_daemon)
{
	struct stat st;

	umask(0);
	close(bound_socket());
	cr_assert_eq(rpc_listen_local(net.server.rpc, net.dir), 0);
	cr_assert_eq(stat(file.sun_path, &st), 0);
	cr_expect_eq(st.st_mode & 07777, 0600);
	cr_assert(connects_locally());
	rpc_free(net.server.rpc);
	net.server.rpc = NULL;
	cr_assert(run_until(&net, &net.client.seen.nr_down, 1));
	cr_expect_eq(access(file.sun_path, F_OK), -1);
}

Test(local, uses_tcp_without_a_socket)
{
	cr_expect_not(connects_locally());
}

Test(local, uses_tcp_if_the_socket_is_dead)
{
	close(bound_socket());
	cr_expect_not(connects_locally());
}

static int refuse_own_key(void *ctx, uint32_t node, const uint8_t key[32])
{
	return node == 1 && !memcmp(key, ctx, 32) ? -EKEYREVOKED : 0;
}

Test(local, gate_sees_the_key_of_the_node)
{
	uint8_t key[32];
	char dir[96];

	snprintf(dir, sizeof(dir), "%s/node1", net.dir);
	cr_assert_eq(tls_node_key(dir, key), 0);
	rpc_set_gate(net.server.rpc, refuse_own_key, key);
	cr_assert_eq(rpc_listen_local(net.server.rpc, net.dir), 0);
	start_dial();
	cr_assert(run_until(&net, &net.client.seen.nr_down, 1));
	cr_expect_eq(net.client.seen.err, -EKEYREVOKED);
}

Test(local, peer_cannot_claim_another_node)
{
	char other[sizeof(file.sun_path)];

	snprintf(other, sizeof(other), "%s/files-%016x-2.sock", net.dir, NET_CLUSTER);
	cr_assert_eq(rpc_listen_local(net.server.rpc, net.dir), 0);
	cr_assert_eq(symlink(file.sun_path, other), 0);
	rpc_free(net.client.rpc);
	net.client.self.node_id = 2;
	cr_assert_eq(rpc_new(&net.loop, &net.client.self, net.client.tls, &net.client.rpc), 0);
	start_dial();
	cr_assert(run_until(&net, &net.client.seen.nr_down, 1));
	cr_expect_eq(net.client.seen.err, -EKEYREJECTED);
}

Test(local, refuses_a_client_of_another_user)
{
	if (geteuid())
		cr_skip_test("needs root");
	cr_assert_eq(rpc_listen_local(net.server.rpc, net.dir), 0);
	cr_assert(!chmod(net.dir, 0755) && !chmod(file.sun_path, 0666));
	cr_assert_eq(seteuid(NOBODY), 0);
	start_dial();
	cr_assert_eq(seteuid(0), 0);
	cr_assert(run_until(&net, &net.client.seen.nr_down, 1));
	cr_expect_eq(net.server.seen.nr_up, 0);
}

Test(local, uses_tcp_if_another_user_listens)
{
	int fd;

	if (geteuid())
		cr_skip_test("needs root");
	fd = bound_socket();
	cr_assert(!seteuid(NOBODY) && !listen(fd, 1) && !seteuid(0));
	cr_expect_not(connects_locally());
	close(fd);
}
