/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who has not said hello yet: how many there may be, who has to go, what they may ask; who is not let in at all. */
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/lib/bounds.h"
#include "tests/unit/wire/rpc/rpc_fixture.h"
#include "wire/errors.h"
#include "wire/frame.h"
#include "wire/rpc/rpc_internal.h"
#include "tests/lib/emulated.h"

static struct net net;

static void up(void)
{
	net_init(&net, false);
}

static void down(void)
{
	net_release(&net);
}

TestSuite(newcomers, .init = up, .fini = down, .timeout = 240);

/* A socket of 127.0.0.HOST that says nothing. */
static int idle_from(unsigned host)
{
	struct sockaddr_in from = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK + host - 1) };
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK), .sin_port = htons(net.port) };
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	cr_assert_geq(fd, 0);
	cr_assert_eq(bind(fd, (struct sockaddr *)&from, sizeof(from)), 0);
	cr_assert_eq(connect(fd, (struct sockaddr *)&to, sizeof(to)), 0);
	fcntl(fd, F_SETFL, O_NONBLOCK);
	return fd;
}

/* The same, when the server has accepted it. */
static int accepted_from(unsigned host)
{
	int fd = idle_from(host);
	struct sockaddr_in own = { 0 };
	char address[32];

	cr_assert_eq(getsockname(fd, (struct sockaddr *)&own, &(socklen_t){ sizeof(own) }), 0);
	snprintf(address, sizeof(address), "127.0.0.%u:%u", host, ntohs(own.sin_port));
	while (!net.server.rpc->conns || strcmp(net.server.rpc->conns->prev->peer.address, address))
		run_for(&net, 1);
	return fd;
}

static void wait_strangers(unsigned n)
{
	for (int i = 0; i < 6000 && net.server.rpc->strangers.nr != n; i++)
		run_for(&net, 10);
}

static void crowd(int *fds, unsigned n, unsigned host)
{
	for (unsigned i = 0; i < n; i++)
		fds[i] = accepted_from(host);
	run_for(&net, 20);
}

static void disperse(const int *fds, unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		close(fds[i]);
}

static bool is_open(int fd)
{
	char c;

	return recv(fd, &c, 1, 0) < 0 && errno == EAGAIN;
}

static unsigned nr_open(const int *fds, unsigned n)
{
	unsigned open = 0;

	for (unsigned i = 0; i < n; i++)
		open += is_open(fds[i]);
	return open;
}

struct kept {
	struct rpc_req *rq[RPC_HELD_MAX + 1];
	unsigned nr;
};

static void keep(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct kept *k = ctx;

	(void)conn, (void)msg;
	k->rq[k->nr++] = rq;
}

static void append(struct wire_writer *w, enum msg_type type, uint64_t id, const void *msg)
{
	struct frame_header h = { .version = WIRE_VERSION, .kind = FRAME_REQUEST, .type = (uint16_t)type, .id = id };
	size_t start = frame_begin(w);

	msg_info((uint16_t)type)->encode_req(w, msg);
	cr_assert_eq(frame_end(w, start, &h), 0);
}

static void send_hellos(int fd, unsigned n)
{
	struct wire_writer w;

	wire_writer_init(&w);
	for (unsigned i = 0; i < n; i++)
		append(&w, MSG_hello, 7 + i, &(struct msg_hello_req){ WIRE_VERSION, NET_CLUSTER, 2, RPC_ROLE_NODE, "raw" });
	cr_assert_eq(send(fd, w.buf, w.len, MSG_NOSIGNAL), (ssize_t)w.len);
	wire_writer_release(&w);
}

/* Status of the next reply, 1 when the connection is closed instead. */
static int next_reply(int fd)
{
	uint8_t buf[FRAME_HEADER_LEN + 64];
	struct frame_header h;
	ssize_t n = -1;

	for (int i = 0; i < 200 && n < 0; i++) {
		run_for(&net, 10);
		n = recv(fd, buf, FRAME_HEADER_LEN, 0);
		if (n < 0 && errno != EAGAIN)
			n = 0;
	}
	if (n <= 0)
		return 1;
	cr_assert_eq(frame_header_decode(buf, 64, &h), 0);
	cr_assert_eq(recv(fd, buf, h.length, 0), (ssize_t)h.length);
	return wire_status_to_errno(h.status);
}

Test(newcomers, idle_sockets_keep_nobody_out)
{
	skip_if_emulated("SO_ATTACH_REUSEPORT_CBPF");

	int fds[NEWCOMERS_MAX + 50];

	crowd(fds, NEWCOMERS_MAX + 50, 2);
	cr_assert_eq(nr_open(fds, NEWCOMERS_MAX + 50), (unsigned)NEWCOMERS_MAX);
	cr_assert_not(is_open(fds[0]), "the oldest had to go");
	cr_assert(is_open(fds[NEWCOMERS_MAX + 49]), "not the newest");
	cr_assert(dial(&net), "there is room for one who has something to say");
	disperse(fds, NEWCOMERS_MAX + 50);
}

Test(newcomers, who_takes_the_most_places_pays)
{
	skip_if_emulated("SO_ATTACH_REUSEPORT_CBPF");

	int modest[20], greedy[NEWCOMERS_MAX - 20];

	crowd(modest, 20, 3); /* they are older */
	crowd(greedy, NEWCOMERS_MAX - 20, 2);
	for (int i = 0; i < 30; i++)
		cr_assert(dial(&net));
	cr_assert_eq(nr_open(modest, 20), 20u);
	/* Each dialled one needed a place for a moment; the first took one, the others found it free. */
	cr_assert_eq(nr_open(greedy, NEWCOMERS_MAX - 20), NEWCOMERS_MAX - 21u);
	cr_assert_not(is_open(greedy[0]));
	disperse(modest, 20);
	disperse(greedy, NEWCOMERS_MAX - 20);
}

Test(newcomers, who_dials_without_end_waits_in_the_kernel)
{
	skip_if_emulated("SO_ATTACH_REUSEPORT_CBPF");

	uint64_t began = uv_hrtime();
	unsigned accepted, ms;
	static int fds[250];

	for (unsigned i = 0; i < 250; i++)
		fds[i] = idle_from(2);
	run_for(&net, 20);
	accepted = net.server.rpc->strangers.nr;
	ms = (unsigned)((uv_hrtime() - began) / 1000000);
	cr_assert(accepted >= 1 && accepted <= 2 + ms / 2, "%u in %u ms", accepted, ms);
	cr_assert(run_until(&net, &net.server.rpc->strangers.nr, 250), "all had their turn");
	cr_assert(dial(&net));
	disperse(fds, 250);
}

/* More than the kernel keeps for the strangers' queue. */
static void besiege(int *fds, unsigned n)
{
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK), .sin_port = htons(net.port) };

	for (unsigned i = 0; i < n; i++) {
		struct sockaddr_in from = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 100 + i % 100) };

		fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
		cr_assert_eq(bind(fds[i], (struct sockaddr *)&from, sizeof(from)), 0);
		connect(fds[i], (struct sockaddr *)&to, sizeof(to));
	}
}

Test(newcomers, a_neighbour_does_not_wait_behind_strangers)
{
	skip_if_emulated("SO_ATTACH_REUSEPORT_CBPF");

	static const char *const nodes[] = { "10.1.2.3", "fd00::1", "127.0.0.7" };
	static int fds[600];
	struct tcp_info info;
	uint64_t began, ms;
	int fd;

	rpc_set_neighbours(net.server.rpc, nodes, 3);
	besiege(fds, 600);
	began = uv_hrtime();
	fd = idle_from(7);
	cr_assert_eq(getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){ sizeof(info) }), 0);
	cr_assert_eq(info.tcpi_total_retrans, 0u, "its SYN was dropped");
	send_hellos(fd, 1);
	cr_assert_eq(next_reply(fd), 0);
	ms = (uv_hrtime() - began) / 1000000;
	time_bound("a neighbour's hello behind strangers", (double)ms / 1000, 0.9);
	/* The server accepts a stranger every 2 ms. */
	cr_assert_leq(net.server.rpc->strangers.nr, 100 + ms / 2, "and of the strangers most still wait");
	close(fd);
	disperse(fds, 600);
}

Test(newcomers, neighbours_are_known_by_ipv6_addresses_too)
{
	skip_if_emulated("SO_ATTACH_REUSEPORT_CBPF");

	static const char *const nodes[] = { "fd00::1", "::1" }, *const others[] = { "::2", "1::1", "127.0.0.1" };
	struct sockaddr_in6 to = { .sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT };
	uint16_t port;
	int fds[2];

	if (rpc_listen(net.server.rpc, "::1", 0, &port) < 0)
		cr_skip_test("there is no IPv6 here");
	to.sin6_port = htons(port);
	for (unsigned i = 0; i < 2; i++) {
		rpc_set_neighbours(net.server.rpc, i ? nodes : others, i ? 2 : 3);
		fds[i] = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
		cr_assert_eq(connect(fds[i], (struct sockaddr *)&to, sizeof(to)), 0);
		cr_assert(run_until(&net, i ? &net.server.rpc->neighbours.nr : &net.server.rpc->strangers.nr, 1));
		cr_assert_eq(net.server.rpc->strangers.nr, 1u);
		cr_assert_eq(net.server.rpc->neighbours.nr, i);
	}
	disperse(fds, 2);
}

Test(newcomers, thousands_of_neighbours_fit_into_the_filter_and_get_places)
{
	skip_if_emulated("SO_ATTACH_REUSEPORT_CBPF");

	enum { NODES = 5000 };
	static char hosts[NODES][16];
	static const char *nodes[NODES];
	static const unsigned neighbours[] = { 0, 1, 2, 3, 3 };
	int fds[5 + NEWCOMERS_MAX];

	for (unsigned i = 0; i < NODES; i++) {
		snprintf(hosts[i], sizeof(hosts[i]), "10.0.%u.%u", i / 250, 1 + i % 250);
		nodes[i] = hosts[i];
	}
	nodes[NODES - 3] = "127.0.0.9";
	nodes[NODES - 2] = "127.0.0.7";
	nodes[NODES - 1] = "127.0.0.8";
	rpc_set_neighbours(net.server.rpc, nodes, NODES);
	for (unsigned i = 0; i < 5; i++) {
		fds[i] = accepted_from(6 + i);
		cr_assert_eq(net.server.rpc->neighbours.nr, neighbours[i]);
	}
	for (unsigned i = 0; i < NEWCOMERS_MAX; i++)
		fds[5 + i] = accepted_from(7 + i % 3);
	cr_assert(run_until(&net, &net.server.rpc->neighbours.nr, 3 + NEWCOMERS_MAX));
	disperse(fds, 5 + NEWCOMERS_MAX);
}

Test(newcomers, strangers_take_no_place_of_a_neighbour)
{
	skip_if_emulated("SO_ATTACH_REUSEPORT_CBPF");

	static const char *const nodes[] = { "127.0.0.7", "127.0.0.8" };
	int silent, fds[2 * NEWCOMERS_MAX];

	rpc_set_neighbours(net.server.rpc, nodes, 2);
	silent = accepted_from(7);
	cr_assert_eq(net.server.rpc->neighbours.nr, 1u);
	for (unsigned i = 0; i < 2 * NEWCOMERS_MAX; i++)
		fds[i] = accepted_from(10 + i % 200);
	run_for(&net, 50);
	cr_assert_eq(net.server.rpc->strangers.nr, (unsigned)NEWCOMERS_MAX);
	cr_assert(is_open(silent));
	close(silent);
	disperse(fds, 2 * NEWCOMERS_MAX);
}

static void still_there(struct rpc_conn *conn)
{
	struct result res = { 0 };

	cr_assert_eq(rpc_call(conn, MSG_ping, &(struct msg_ping_req){ 3 }, 120000, record_done, &res), 0);
	cr_assert(run_until(&net, &res.nr_done, 1));
	cr_assert_eq(res.status, 0);
}

Test(newcomers, who_has_said_hello_is_never_displaced)
{
	struct rpc_conn *conn = dial(&net);
	int fds[2 * NEWCOMERS_MAX];

	crowd(fds, 2 * NEWCOMERS_MAX, 1); /* of the same host */
	still_there(conn);
	cr_assert_eq(net.server.seen.nr_down, 0u);
	disperse(fds, 2 * NEWCOMERS_MAX);
	wait_strangers(0);
	cr_assert_eq(net.server.rpc->strangers.nr, 0u, "places are given back");
}

/* ---- questions before hello ---- */

Test(newcomers, one_that_waits_for_its_answer_is_not_displaced_from_elsewhere)
{
	skip_if_emulated("SO_ATTACH_REUSEPORT_CBPF");

	struct kept *kept = calloc(1, sizeof(*kept));
	int joining, fds[NEWCOMERS_MAX + 100];
	struct msg_hello_rep rep = { .node_name = "n" };

	rpc_handle(net.server.rpc, MSG_hello, keep, kept);
	joining = idle_from(5);
	send_hellos(joining, 1);
	crowd(fds, NEWCOMERS_MAX + 100, 2);
	cr_assert_eq(kept->nr, 1u);
	rpc_reply(kept->rq[0], 0, &rep);
	cr_assert_eq(next_reply(joining), 0);
	disperse(fds, NEWCOMERS_MAX + 100);
	close(joining);
	free(kept);
}

Test(newcomers, they_have_one_question_at_a_time)
{
	struct kept *kept = calloc(1, sizeof(*kept));
	int fd = idle_from(2);

	rpc_handle(net.server.rpc, MSG_hello, keep, kept);
	send_hellos(fd, 3);
	cr_assert_eq(next_reply(fd), -ENOBUFS, "the second");
	cr_assert_eq(next_reply(fd), 1, "and it is dropped");
	cr_assert_eq(kept->nr, 1u);
	rpc_reply(kept->rq[0], -EIO, NULL); /* to nobody */
	close(fd);
	free(kept);
}

Test(newcomers, who_says_nothing_is_dropped_after_a_while)
{
	int silent, slow;

	net.server.rpc->new_timeout_ms = 1500;
	silent = idle_from(2);
	slow = idle_from(3);
	run_for(&net, 100);
	send_hellos(slow, 1);
	cr_assert_eq(next_reply(slow), 0);
	cr_assert(is_open(silent));
	wait_strangers(0);
	cr_assert_eq(next_reply(silent), 1);
	run_for(&net, 300);
	cr_assert(is_open(slow), "it has said hello in time");
	close(silent);
	close(slow);
}

/* ---- limits of those who are in ---- */

static void forget(void *ctx, int status, const void *rep)
{
	(void)rep;
	*(int *)ctx = status;
}

Test(newcomers, unanswered_requests_have_a_limit)
{
	struct kept *kept = calloc(1, sizeof(*kept));
	struct rpc_conn *conn = dial(&net);
	int last = 1;

	rpc_handle(net.server.rpc, MSG_ping, keep, kept);
	for (unsigned i = 0; i <= RPC_HELD_MAX; i++)
		cr_assert_eq(rpc_call(conn, MSG_ping, &(struct msg_ping_req){ i }, 0, forget, &last), 0);
	cr_assert(run_until(&net, &net.server.seen.nr_down, 1));
	cr_assert_eq(net.server.seen.err, -ENOBUFS);
	cr_assert_eq(kept->nr, (unsigned)RPC_HELD_MAX);
	for (unsigned i = 0; i < kept->nr; i++)
		rpc_reply(kept->rq[i], 0, &(struct msg_ping_rep){ i });
	cr_assert(run_until(&net, &net.client.seen.nr_down, 1));
	cr_assert_lt(last, 0);
	free(kept);
}

/* A peer that does not read is a slow link, so zeros would be packed to almost nothing. */
static void serve_much(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	static char noise[8 << 20];

	(void)conn, (void)msg;
	for (size_t i = 0; !*(unsigned *)ctx && i < sizeof(noise); i++)
		noise[i] = (char)random();
	++*(unsigned *)ctx;
	rpc_reply(rq, 0, &(struct msg_listxattr_rep){ .names = { noise, sizeof(noise) } });
}

Test(newcomers, replies_that_are_not_taken_have_a_limit)
{
	unsigned served = 0;
	int fd = idle_from(2);
	struct wire_writer w;

	rpc_handle(net.server.rpc, MSG_listxattr, serve_much, &served);
	wire_writer_init(&w);
	append(&w, MSG_hello, 1, &(struct msg_hello_req){ WIRE_VERSION, NET_CLUSTER, 2, RPC_ROLE_CLIENT, "raw" });
	for (unsigned i = 0; i < 100; i++)
		append(&w, MSG_listxattr, 2 + i, &(struct msg_listxattr_req){ .ino = 1 });
	cr_assert_eq(send(fd, w.buf, w.len, MSG_NOSIGNAL), (ssize_t)w.len);
	wire_writer_release(&w);
	cr_assert(run_until(&net, &net.server.seen.nr_down, 1));
	cr_assert_eq(net.server.seen.err, -ENOBUFS);
	cr_assert(served > 30 && served < 45, "%u replies of 8 MiB", served);
	close(fd);
}

/* ---- the gate ---- */

static int closed_for(void *ctx, uint32_t node_id, const uint8_t key[32])
{
	(void)key;
	return node_id == *(uint32_t *)ctx ? -EKEYREVOKED : 0;
}

Test(newcomers, the_gate_is_asked_at_hello)
{
	uint32_t removed = 2;

	rpc_set_gate(net.server.rpc, closed_for, &removed);
	cr_assert_null(dial(&net));
	cr_assert_eq(net.client.seen.err, -EKEYREVOKED, "it is told why");
	cr_assert_eq(net.server.seen.nr_up, 0u);
	removed = 9;
	cr_assert(dial(&net));
}

Test(newcomers, the_gate_closes_behind_those_who_are_in)
{
	uint32_t removed = 9;

	rpc_set_gate(net.server.rpc, closed_for, &removed);
	cr_assert(dial(&net));
	rpc_check_gate(net.server.rpc);
	run_for(&net, 30);
	cr_assert_eq(net.server.seen.nr_down, 0u);
	removed = 2;
	rpc_check_gate(net.server.rpc);
	cr_assert(run_until(&net, &net.server.seen.nr_down, 1));
	cr_assert_eq(net.server.seen.err, -EKEYREVOKED);
	cr_assert(run_until(&net, &net.client.seen.nr_down, 1));
}

Test(newcomers, the_gate_is_asked_about_servers_too)
{
	uint32_t removed = 1;

	rpc_set_gate(net.client.rpc, closed_for, &removed);
	cr_assert_null(dial(&net));
	cr_assert_eq(net.client.seen.err, -EKEYREVOKED);
}

/* ---- the log ---- */

Test(newcomers, who_sends_nonsense_does_not_fill_the_log)
{
	skip_if_emulated("SO_ATTACH_REUSEPORT_CBPF");

	unsigned lines = 0;
	char path[80], line[512];
	FILE *log;
	int out = dup(2), fd;

	snprintf(path, sizeof(path), "%s/log", net.dir);
	fd = open(path, O_RDWR | O_CREAT, 0600);
	dup2(fd, 2);
	for (unsigned i = 0; i < 200; i++) {
		int nonsense = idle_from(2);

		cr_assert_eq(send(nonsense, "GET / HTTP/1.0\r\n\r\nnonsense", 26, 0), 26);
		run_for(&net, 5);
		close(nonsense);
	}
	run_for(&net, 50);
	wait_strangers(0);
	dup2(out, 2);
	cr_assert_eq(net.server.rpc->strangers.nr, 0u, "they were all dropped");
	log = fdopen(fd, "r");
	rewind(log);
	while (fgets(line, sizeof(line), log))
		lines++;
	fclose(log);
	cr_assert(lines >= 10 && lines <= RPC_COMPLAINTS_MAX + 2, "%u lines", lines);
}
