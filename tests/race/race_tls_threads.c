/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Both ends of a connection send messages of all sizes through TLS threads. Each must arrive whole
 * and in order, and the connection may end at any moment.
 */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/lib/lone_identity.h"
#include "wire/rpc/rpc_internal.h"

enum { ROUNDS = 12, MESSAGES = 40, SIZE_LOG_MAX = 21, FORGED = 48 << 10 };

struct end {
	struct rpc *rpc;
	struct rpc_conn *conn;
	uint64_t nr_sent, nr_received;
	uint64_t close_after; /* so many received messages, inside the handler; 0: never */
	int err;
};

static uv_loop_t loop;
static struct end client, server;
static uint16_t port;
static uint8_t pattern[(1 << SIZE_LOG_MAX) + 2 * MESSAGES];

static void require(bool condition, const char *what)
{
	if (!condition)
		errx(1, "failed: %s", what);
}

static uint32_t below(uint32_t limit)
{
	return (uint32_t)random() % limit;
}

static void send_message(struct end *e, uint32_t len)
{
	struct msg_repl_record_req m = { .epoch = len,
					 .pos.lsn = e->nr_sent,
					 .extents = { pattern + e->nr_sent, len } };

	e->nr_sent += rpc_send(e->conn, MSG_repl_record, &m) == 0;
}

static void send_some(struct end *e)
{
	for (uint32_t n = below(4); n && e->conn && e->nr_sent < MESSAGES; n--)
		send_message(e, below(1u << (SIZE_LOG_MAX - below(12))));
}

static void close_end(struct end *e)
{
	rpc_conn_close(e->conn);
	e->conn = NULL;
}

static void on_message(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_repl_record_req *m = msg;
	struct end *e = ctx;

	(void)rq;
	require(conn == e->conn, "no message comes after a close");
	require(m->pos.lsn == e->nr_received, "messages keep their order");
	require(m->extents.len == m->epoch &&
			!memcmp(m->extents.p, pattern + e->nr_received, m->extents.len),
		"a message keeps its bytes");
	send_some(e);
	if (++e->nr_received == e->close_after)
		close_end(e);
}

static void on_up(void *ctx, struct rpc_conn *conn)
{
	((struct end *)ctx)->conn = conn;
}

static void on_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct end *e = ctx;

	(void)conn;
	e->conn = NULL;
	e->err = err;
}

static const struct rpc_conn_events events = { on_up, on_down };

static void turn(void)
{
	send_some(&client);
	send_some(&server);
	uv_run(&loop, UV_RUN_NOWAIT);
	usleep(below(200));
}

static void connect_ends(void)
{
	struct rpc_conn *conn;

	client = (struct end){ .rpc = client.rpc };
	server = (struct end){ .rpc = server.rpc };
	require(!rpc_connect(client.rpc, "127.0.0.1", port, 60000, &events, &client, &conn),
		"connect");
	while (!client.conn && !client.err)
		uv_run(&loop, UV_RUN_ONCE);
	require(client.conn && server.conn, "the connection comes up");
}

static void exchange_all(void)
{
	connect_ends();
	while (client.nr_received < MESSAGES || server.nr_received < MESSAGES) {
		turn();
		require(client.conn && server.conn, "the connection stays up");
	}
}

static void wait_for_end(void)
{
	while (client.conn || server.conn)
		turn();
}

/* The end of the stream must not overtake the messages that wait for a thread. */
static void close_behind_data(void)
{
	exchange_all();
	send_message(&client, 1 << 20);
	send_message(&client, 1);
	while (rpc_conn_backlog(client.conn))
		uv_run(&loop, UV_RUN_NOWAIT);
	close_end(&client);
	wait_for_end();
	require(server.nr_received == MESSAGES + 2, "all that was sent before a close arrives");
}

static void close_during_encryption(void)
{
	exchange_all();
	send_message(&client, 33 << 10);
	client.conn->ops->flush(client.conn->stream);
	send_message(&client, 1);
	close_end(&client);
	wait_for_end();
	require(server.nr_received == MESSAGES + 2, "a close sends what a thread has encrypted");
}

static void close_in_handler(void)
{
	connect_ends();
	server.close_after = 1 + below(MESSAGES);
	wait_for_end();
	require(server.nr_received == server.close_after, "the handler ends the connection");
}

static void close_between_turns(void)
{
	connect_ends();
	for (uint32_t n = below(20); n; n--)
		turn();
	close_end(&server);
	wait_for_end();
	require(client.err != -EBADMSG, "a close garbles nothing");
}

static void forge_records(void)
{
	static const uint8_t records[FORGED] = { 23, 3, 3, 0x40, 0 };
	int fd;

	exchange_all();
	fd = client.conn->ops->descriptor(client.conn->stream);
	require(write(fd, records, sizeof(records)) == sizeof(records), "write");
	close(fd);
	wait_for_end();
	require(server.err == -EBADMSG, "a forged record ends the connection");
}

static nlink_t count_threads(void)
{
	struct stat st;

	require(!stat("/proc/self/task", &st), "stat");
	return st.st_nlink;
}

static void start_end(struct end *e, struct tls_identity *id)
{
	static const struct rpc_self self = { 1, 1, RPC_ROLE_NODE, "one" };

	require(!rpc_new(&loop, &self, id, &e->rpc) && !rpc_use_tls_threads(e->rpc, 2), "start");
	rpc_handle(e->rpc, MSG_repl_record, on_message, e);
}

int main(void)
{
	struct tls_identity *id = lone_identity();
	nlink_t nr_threads = count_threads();

	alarm(600);
	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = (uint8_t)below(256);
	uv_loop_init(&loop);
	start_end(&client, id);
	start_end(&server, id);
	rpc_on_accept(server.rpc, &events, &server);
	require(!rpc_listen(server.rpc, "127.0.0.1", 0, &port), "listen");
	for (int i = 0; i < ROUNDS; i++) {
		close_behind_data();
		close_during_encryption();
		close_in_handler();
		close_between_turns();
	}
	forge_records();
	require(count_threads() >= nr_threads + 2, "both ends have used threads");
	rpc_free(client.rpc);
	rpc_free(server.rpc);
	uv_run(&loop, UV_RUN_DEFAULT);
	tls_identity_free(id);
	return uv_loop_close(&loop) < 0;
}
