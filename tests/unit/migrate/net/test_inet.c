/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Packets, locks and carried state, against the kernel in a network namespace of the test's own. */
#include <criterion/criterion.h>
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <unistd.h>

#include "common/bytes.h"
#include "migrate/net/inet_lock.h"
#include "migrate/net/inet_options.h"
#include "migrate/net/inet_raw.h"
#include "migrate/net/inet_state.h"
#include "common/net/rtnl.h"
#include "migrate/plan/plan_inet.h"
#include "common/net/netns.h"
#include "tests/lib/emulated.h"

enum { WAIT_MS = 60000 };

static void enter_namespace(void)
{
	struct rtnl *rtnl;

	if (unshare(CLONE_NEWNET))
		cr_skip_test("needs CAP_SYS_ADMIN");
	cr_assert_eq(rtnl_new(NETNS_HERE, &rtnl), 0);
	cr_assert_eq(rtnl_link_set_up(rtnl, RTNL_LOOPBACK, true), 0);
	rtnl_free(rtnl);
}

static struct inet_end loopback(int family, uint16_t port)
{
	const uint8_t v4[] = { 127, 0, 0, 1 };

	return inet_end_make(family, family == AF_INET ? (const void *)v4 : &in6addr_loopback,
			     port);
}

static int bound(int family, int type, uint16_t port)
{
	struct inet_end end = loopback(family, port);
	int fd = socket(family, type | SOCK_NONBLOCK, 0);
	union inet_sockaddr sa;

	cr_assert_eq(inet_option_set(fd, SOL_SOCKET, SO_REUSEADDR, 1), 0);
	cr_assert_eq(bind(fd, &sa.any, inet_end_sockaddr(&end, family, &sa)), 0);
	return fd;
}

static void connect_to(int fd, int family, uint16_t port)
{
	struct inet_end end = loopback(family, port);
	union inet_sockaddr sa;

	cr_assert(!connect(fd, &sa.any, inet_end_sockaddr(&end, family, &sa)) ||
		  errno == EINPROGRESS);
}

static bool is_ready(int fd, short events, int timeout_ms)
{
	return poll(&(struct pollfd){ fd, events, 0 }, 1, timeout_ms) == 1;
}

Test(inet, segments_carry_the_whole_payload_with_right_checksums)
{
	static uint8_t data[20 + 3001] = { 0, 1, 0, 2, 0xff, 0xff, 0xff, 0, [12] = 0x50, INET_FIN };

	for (size_t i = 20; i < sizeof(data); i++)
		data[i] = (uint8_t)(i * 7);
	for (int family = AF_INET; family <= AF_INET6; family += AF_INET6 - AF_INET) {
		const struct inet_packet big = { loopback(family, 1), loopback(family, 2),
						 IPPROTO_TCP,	      .size = 1000,
						 .len = sizeof(data), .data = data };
		size_t offset = 0;

		for (bool more = true; more;) {
			uint8_t bytes[INET_HEADERS_MAX + 1000];
			size_t at = offset;
			struct inet_segment s;
			struct inet_packet p;

			more = inet_packet_segment(&big, &offset, &s);
			memcpy(mempcpy(bytes, s.headers, s.headers_len), s.payload, s.payload_len);
			cr_assert_eq(inet_packet_parse(bytes, s.headers_len + s.payload_len, &p),
				     0);
			cr_assert(inet_packet_is_intact(&p));
			cr_assert_eq(get_be32(p.data + 4), (uint32_t)(0xffffff00 + at));
			cr_assert_eq(p.data[13], more ? 0 : INET_FIN);
			cr_assert_eq(p.len - 20, more ? 1000 : 1);
			cr_assert_arr_eq(p.data + 20, data + 20 + at, p.len - 20);
			bytes[s.headers_len] ^= 1;
			cr_assert_not(inet_packet_is_intact(&p));
		}
		cr_assert_eq(offset, 3001);
	}
}

Test(inet, the_kernel_accepts_our_datagrams_and_errors)
{
	struct inet_raw raw;

	enter_namespace();
	cr_assert_eq(inet_raw_open(&raw, NETNS_HERE, 0), 0);
	for (int family = AF_INET; family <= AF_INET6; family += AF_INET6 - AF_INET) {
		struct inet_packet p = { loopback(family, 7), loopback(family, 8), IPPROTO_UDP,
					 .len = 3, .data = (const uint8_t *)"abc" };
		int fd = bound(family, SOCK_DGRAM, 8);
		uint8_t buf[INET_QUOTED_LEN];

		connect_to(fd, family, 7);
		cr_assert_eq(inet_raw_send(&raw, &p), 0);
		cr_assert(is_ready(fd, POLLIN, WAIT_MS));
		cr_assert_eq(recv(fd, buf, sizeof(buf), 0), 3);
		p = inet_packet_refusal(&p.to, &p.from, buf);
		cr_assert_eq(inet_raw_send(&raw, &p), 0);
		cr_assert(is_ready(fd, 0, WAIT_MS));
		cr_assert_eq(inet_option_get(fd, SOL_SOCKET, SO_ERROR), ECONNREFUSED);
	}
	inet_raw_close(&raw);
}

Test(inet, a_locked_listener_gets_its_connection_after_the_unlock)
{
	int listener, client;

	enter_namespace();
	listener = bound(AF_INET, SOCK_STREAM, 80);
	client = bound(AF_INET, SOCK_STREAM, 0);
	cr_assert_eq(listen(listener, 1), 0);
	cr_assert_eq(inet_lock(listener, INET_LOCK_NEW), 0);
	cr_assert_not(inet_has_own_filter(listener));
	connect_to(client, AF_INET, 80);
	cr_assert_not(is_ready(client, POLLOUT, 100));
	cr_assert_eq(inet_unlock(listener), 0);
	cr_assert(is_ready(listener, POLLIN, WAIT_MS));
	cr_assert_eq(inet_unlock(listener), 0);
}

Test(inet, saving_leaves_the_datagrams_in_the_original)
{
	_cleanup_inet_sockets_ struct inet_sockets sockets = { 0 };
	struct wire_writer w;
	int from, to;
	char buf[8];

	enter_namespace();
	from = bound(AF_INET, SOCK_DGRAM, 7);
	to = bound(AF_INET, SOCK_DGRAM, 8);
	connect_to(from, AF_INET, 8);
	cr_assert(send(from, "first", 5, 0) == 5 && send(from, "", 0, 0) == 0 &&
		  send(from, "third", 5, 0) == 5);
	cr_assert(is_ready(to, POLLIN, WAIT_MS));
	wire_writer_init(&w);
	cr_assert_eq(inet_sockets_list(&sockets, getpid()), 0);
	cr_assert_eq(sockets.nr, 2);
	cr_assert_eq(inet_state_save(&sockets, NETNS_HERE, 0, true, &w), 0);
	cr_assert(memmem(w.buf, w.len, "first", 5) && memmem(w.buf, w.len, "third", 5));
	cr_assert_eq(recv(to, buf, sizeof(buf), MSG_PEEK), 5);
	cr_assert_eq(recv(to, buf, sizeof(buf), 0), 5);
	cr_assert_arr_eq(buf, "first", 5);
	wire_writer_release(&w);
}

Test(inet, options_are_carried_or_named)
{
	skip_if_emulated("all socket options");

	int from = socket(AF_INET, SOCK_STREAM, 0), to = socket(AF_INET, SOCK_STREAM, 0);
	struct inet_defaults *defaults = inet_defaults_new(NETNS_HERE);
	unsigned long rate = ULONG_MAX / 2;
	const char *failed = NULL;
	struct wire_writer w;
	char name[16] = "";

	cr_assert_eq(setsockopt(from, IPPROTO_TCP, TCP_CONGESTION, "reno", 4), 0);
	cr_assert_eq(setsockopt(from, SOL_SOCKET, SO_MAX_PACING_RATE, &rate, sizeof(rate)), 0);
	cr_assert_eq(inet_option_set(from, IPPROTO_TCP, TCP_MAXSEG, 1000), 0);
	wire_writer_init(&w);
	cr_assert_eq(inet_options_save(from, false, defaults, &w), 0);
	cr_assert_eq(inet_options_restore(to, &(struct wire_blob){ w.buf, (uint32_t)w.len },
					  &failed),
		     0);
	cr_assert_eq(getsockopt(to, IPPROTO_TCP, TCP_CONGESTION, name, &(socklen_t){ 15 }), 0);
	cr_assert_str_eq(name, "reno");
	rate = 0;
	getsockopt(to, SOL_SOCKET, SO_MAX_PACING_RATE, &rate, &(socklen_t){ sizeof(rate) });
	cr_assert_eq(rate, ULONG_MAX / 2);
	cr_assert_eq(inet_option_get(to, IPPROTO_TCP, TCP_MAXSEG), 1000);

	/* A socket of another protocol stands for a kernel that lacks an option. */
	w.len = 0;
	to = socket(AF_INET, SOCK_DGRAM, 0);
	from = socket(AF_INET, SOCK_STREAM, 0);
	cr_assert_eq(inet_options_save(from, false, defaults, &w), 0);
	cr_assert_eq(inet_options_restore(to, &(struct wire_blob){ w.buf, (uint32_t)w.len },
					  &failed),
		     0);
	cr_assert_eq(inet_option_set(from, IPPROTO_TCP, TCP_USER_TIMEOUT, 5), 0);
	cr_assert_eq(inet_options_save(from, false, defaults, &w), 0);
	cr_assert_lt(inet_options_restore(to, &(struct wire_blob){ w.buf, (uint32_t)w.len },
					  &failed),
		     0);
	cr_assert_str_eq(failed, "TCP_USER_TIMEOUT");
	wire_writer_release(&w);
	free(defaults);
}

static struct plan_conf conf;

/* Closes FD. */
static void expect_reason(int fd, const char *wanted)
{
	struct reasons reasons = { 0 };
	struct tree tree;

	tree_init(&tree);
	cr_assert_eq(tree_read(&tree, getpid()), 0);
	cr_assert_eq(plan_inet_check(&conf, &tree, &reasons), 0);
	if (wanted)
		cr_expect(reasons.text && strstr(reasons.text, wanted), "%s: %s", wanted,
			  reasons.text);
	else
		cr_expect_null(reasons.text, "%s", reasons.text);
	free(reasons.text);
	tree_release(&tree);
	close(fd);
}

Test(inet, the_plan_names_what_cannot_move)
{
	struct ip_mreqn v4 = { .imr_multiaddr.s_addr = htonl(0xef010203),
			       .imr_ifindex = RTNL_LOOPBACK };
	struct ipv6_mreq v6 = { { { { 0xff, 0x05, [15] = 9 } } }, RTNL_LOOPBACK };
	int fd;

	enter_namespace();
	expect_reason(bound(AF_INET, SOCK_DGRAM, 8), NULL);
	fd = bound(AF_INET, SOCK_DGRAM, 8);
	cr_assert_eq(setsockopt(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &v4, sizeof(v4)), 0);
	expect_reason(fd, "udp 127.0.0.1:8 uses multicast");
	fd = bound(AF_INET6, SOCK_DGRAM, 8);
	cr_assert_eq(setsockopt(fd, IPPROTO_IPV6, IPV6_JOIN_GROUP, &v6, sizeof(v6)), 0);
	expect_reason(fd, "udp [::1]:8 uses multicast");
	fd = bound(AF_INET, SOCK_STREAM, 8);
	cr_assert_eq(inet_option_set(fd, SOL_SOCKET, SO_BINDTOIFINDEX, RTNL_LOOPBACK), 0);
	expect_reason(fd, "is bound to a network interface");
	fd = bound(AF_INET6, SOCK_STREAM, 8);
	cr_assert_eq(inet_option_set(fd, SOL_SOCKET, SO_MARK, 1), 0);
	expect_reason(fd, "uses SO_MARK");
	fd = bound(AF_INET, SOCK_DGRAM, 8);
	cr_assert_eq(setsockopt(fd, IPPROTO_IP, IP_OPTIONS, "\1\1\1\1", 4), 0);
	expect_reason(fd, "sends IP options");
	expect_reason(socket(AF_INET6, SOCK_STREAM, 0), NULL);
	expect_reason(socket(AF_INET6, SOCK_DGRAM, 0), NULL);
	fd = socket(AF_INET, SOCK_DGRAM, 0);
	cr_assert_eq(setsockopt(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &v4, sizeof(v4)), 0);
	expect_reason(fd, "udp 0.0.0.0:0 uses multicast");
}

static int with_key(int fd)
{
	struct tcp_md5sig key = { .tcpm_addr.ss_family = AF_INET, .tcpm_keylen = 1 };

	if (setsockopt(fd, IPPROTO_TCP, TCP_MD5SIG, &key, sizeof(key)))
		cr_skip_test("needs a kernel with TCP-MD5");
	return fd;
}

Test(inet, the_plan_finds_md5_keys)
{
	int fd;

	enter_namespace();
	expect_reason(with_key(socket(AF_INET, SOCK_STREAM, 0)), "has TCP-MD5 keys");
	expect_reason(with_key(bound(AF_INET, SOCK_STREAM, 8)), "has TCP-MD5 keys");
	fd = with_key(bound(AF_INET, SOCK_STREAM, 8));
	cr_assert_eq(listen(fd, 1), 0);
	expect_reason(fd, "has TCP-MD5 keys");
	fd = bound(AF_INET, SOCK_STREAM, 8);
	cr_assert_eq(inet_lock(fd, INET_LOCK_ALL), 0);
	expect_reason(fd, NULL);
}

Test(inet, the_plan_finds_data_behind_an_urgent_byte)
{
	int listener, from, to;
	char buf[16];

	enter_namespace();
	listener = bound(AF_INET, SOCK_STREAM, 8);
	cr_assert_eq(listen(listener, 1), 0);
	from = bound(AF_INET, SOCK_STREAM, 7);
	connect_to(from, AF_INET, 8);
	cr_assert(is_ready(listener, POLLIN, WAIT_MS));
	to = accept(listener, NULL, NULL);
	cr_assert(send(from, "ab!", 3, MSG_OOB) == 3 && send(from, "rest", 4, 0) == 4);
	cr_assert_eq(shutdown(from, SHUT_WR), 0);
	cr_assert(is_ready(to, POLLRDHUP, WAIT_MS));
	expect_reason(dup(to), "has urgent data");
	cr_assert_eq(recv(to, buf, 1, MSG_OOB), 1);
	conf.tracer = 1;
	expect_reason(dup(to), "has urgent data");
	cr_assert(recv(to, buf, sizeof(buf), 0) == 2 && recv(to, buf, 1, 0) == 1);
	expect_reason(to, NULL);
}
