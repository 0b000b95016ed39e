/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A gateway passes only the packets of the job's own sockets, and grants only its user's ports. */
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <string.h>

#include "migrate/net/forward/claims.h"

enum { STAY = 7, EARLIER_STAY = 6 };

static struct claims claims;

static struct inet_end end(const char *address, uint16_t port)
{
	int family = strchr(address, ':') ? AF_INET6 : AF_INET;
	uint8_t bytes[16];

	cr_assert_eq(inet_pton(family, address, bytes), 1, "%s", address);
	return inet_end_make(family, bytes, port);
}

static struct inet_packet tcp(struct inet_end from, struct inet_end to, uint8_t flags)
{
	static uint8_t header[20] = { [12] = 0x50 };

	header[13] = flags;
	return (struct inet_packet){ from, to, IPPROTO_TCP, .len = sizeof(header), .data = header };
}

static void claim(struct inet_key key, uint64_t stay)
{
	key.protocol = key.protocol ? key.protocol : IPPROTO_TCP;
	cr_assert(claims_add(&claims, &key, stay));
}

static bool may_send(uint64_t stay, struct inet_end from, struct inet_end to)
{
	const struct inet_packet p = tcp(from, to, INET_ACK);

	return claims_sender(&claims, stay, &p);
}

static void set_up(void)
{
	claims.addresses[claims.nr_addresses++] = end("192.0.2.1", 0);
	claims.addresses[claims.nr_addresses++] = end("2001:db8::1", 0);
	claims.lowest_port = 1024;
	claim((struct inet_key){ .local = end("::", 80), .is_dual = true }, STAY);
	claim((struct inet_key){ .local = end("0.0.0.0", 81) }, STAY);
	claim((struct inet_key){ .local = end("127.0.0.1", 82) }, STAY);
	claim((struct inet_key){ .local = end("0.0.0.0", 53), .protocol = IPPROTO_UDP }, STAY);
	claim((struct inet_key){ .local = end("192.0.2.1", 22), .peer = end("192.0.2.9", 5) },
	      STAY);
	claim((struct inet_key){ .local = end("192.0.2.1", 80), .peer = end("192.0.2.9", 1) },
	      STAY_HERE);
	claim((struct inet_key){ .local = end("192.0.2.1", 80), .peer = end("192.0.2.9", 2) },
	      EARLIER_STAY);
}

static void tear_down(void)
{
	while (claims.by_key)
		claims_remove(&claims, claims.by_key);
}

TestSuite(claims, .init = set_up, .fini = tear_down);

Test(claims, a_stay_sends_from_its_own_ports_and_addresses_only)
{
	const struct inet_end peer = end("192.0.2.9", 5), peer6 = end("2001:db8::9", 5);

	cr_expect(may_send(STAY, end("192.0.2.1", 80), peer));
	cr_expect(may_send(STAY, end("2001:db8::1", 80), peer6));
	cr_expect(may_send(STAY, end("192.0.2.1", 81), peer));
	cr_expect(may_send(STAY, end("127.0.0.1", 82), end("127.0.0.1", 5)));
	cr_expect_not(may_send(STAY, end("192.0.2.1", 83), peer), "not its port");
	cr_expect_not(may_send(STAY, end("192.0.2.1", 53), peer), "its port, but for UDP");
	cr_expect_not(may_send(STAY, end("2001:db8::1", 81), peer6), "its port, but for IPv4");
	cr_expect_not(may_send(STAY, end("192.0.2.1", 82), peer), "its port, but for loopback");
	cr_expect_not(may_send(STAY, end("192.0.2.2", 80), peer), "not the node's address");
	cr_expect_not(may_send(STAY, end("0.0.0.0", 80), peer));
	cr_expect_not(may_send(STAY, end("127.0.0.1", 80), peer), "loopback stays on the node");
	cr_expect_not(may_send(STAY, end("192.0.2.1", 80), end("224.0.0.1", 5)));
	cr_expect_not(may_send(STAY, end("2001:db8::1", 80), end("fe80::9", 5)));
	cr_expect_not(may_send(EARLIER_STAY, end("192.0.2.1", 80), peer));
}

Test(claims, a_connection_gives_no_right_to_its_port)
{
	cr_expect(may_send(STAY, end("192.0.2.1", 22), end("192.0.2.9", 5)));
	cr_expect_not(may_send(STAY, end("192.0.2.1", 22), end("192.0.2.9", 6)));
}

Test(claims, connections_that_stayed_behind_keep_their_packets)
{
	static const uint64_t owners[] = { [1] = STAY_HERE, EARLIER_STAY, STAY };

	for (uint16_t port = 1; port <= 3; port++) {
		const struct inet_end own = end("192.0.2.1", 80), peer = end("192.0.2.9", port);
		const struct inet_packet p = tcp(peer, own, INET_ACK);

		cr_expect_eq(claims_receiver(&claims, &p)->stay, owners[port]);
		cr_expect_eq(may_send(STAY, own, peer), owners[port] == STAY);
		cr_expect_eq(may_send(EARLIER_STAY, own, peer), owners[port] == EARLIER_STAY);
		cr_expect_not(may_send(STAY_HERE, own, peer));
	}
}

Test(claims, the_end_of_the_original_resets_no_peer)
{
	const struct inet_packet reset = tcp(end("192.0.2.1", 81), end("192.0.2.9", 5), INET_RST);
	struct claim *c = claims_sender(&claims, STAY, &reset);

	cr_assert(c);
	c->is_moving = true;
	cr_expect(claims_sender(&claims, STAY, &reset));
	claims.is_locked = true;
	cr_expect_null(claims_sender(&claims, STAY, &reset));
	cr_expect(may_send(STAY, reset.from, reset.to));
}

Test(claims, a_job_sends_no_icmp_errors)
{
	const struct inet_end own = end("192.0.2.1", 53), peer = end("192.0.2.9", 5);
	uint8_t quoted[INET_QUOTED_LEN];
	const struct inet_packet error = inet_packet_refusal(&peer, &own, quoted);

	cr_expect_null(claims_sender(&claims, STAY, &error));
}

static bool may_bind(const char *address, uint16_t port)
{
	return claims_may_bind(&claims,
			       &(struct inet_key){ end(address, port), .protocol = IPPROTO_TCP });
}

Test(claims, new_ports_need_the_users_rights)
{
	const struct inet_end own = end("192.0.2.1", 2000), peer = end("192.0.2.9", 5);
	struct inet_packet p = tcp(own, peer, INET_SYN);
	struct inet_key key;

	cr_expect(may_bind("0.0.0.0", 1024) && may_bind("::1", 1024) &&
		  may_bind("192.0.2.1", 1024));
	cr_expect_not(may_bind("0.0.0.0", 1023));
	cr_expect_not(may_bind("192.0.2.2", 1024));
	cr_expect(claims_wanted_port(&claims, &p, &key) && key.local.port == 2000 &&
		  !key.peer.port);
	p = tcp(own, peer, INET_RST);
	cr_expect_not(claims_wanted_port(&claims, &p, &key));
	claims.lowest_port = 0;
	cr_expect(may_bind("0.0.0.0", 1));
	cr_expect_not(may_bind("0.0.0.0", 0));
}

Test(claims, only_new_outgoing_traffic_avoids_a_gateway_that_is_away_or_drained)
{
	const struct inet_end job = end("192.0.2.1", 60000), peer = end("192.0.2.9", 80);
	struct inet_packet p = tcp(job, peer, INET_SYN);

	cr_assert_not(claims_takes_detour(&p, GATEWAY_UP));
	cr_assert(claims_takes_detour(&p, GATEWAY_DRAINED));
	cr_assert(claims_takes_detour(&p, GATEWAY_AWAY));
	p.protocol = IPPROTO_UDP;
	cr_assert_not(claims_takes_detour(&p, GATEWAY_DRAINED));
	cr_assert(claims_takes_detour(&p, GATEWAY_AWAY));
	p.from.port = 53;
	cr_assert_not(claims_takes_detour(&p, GATEWAY_AWAY), "a server's answer");
	p = tcp(job, peer, INET_SYN | INET_ACK);
	cr_assert_not(claims_takes_detour(&p, GATEWAY_AWAY));
	p = tcp(job, end("192.0.2.1", 80), INET_SYN);
	cr_assert_not(claims_takes_detour(&p, GATEWAY_AWAY), "to the gateway itself");
	p = tcp(end("127.0.0.1", 60000), end("127.0.0.2", 80), INET_SYN);
	cr_assert_not(claims_takes_detour(&p, GATEWAY_AWAY));
}

Test(claims, nodes_try_the_same_ports_in_different_orders)
{
	static bool is_tried[UINT16_MAX + 1];

	cr_assert_neq(claims_port_at(UINT16_MAX, 1), claims_port_at(UINT16_MAX, 2));
	for (unsigned place = UINT16_MAX; claims_share(place); place--) {
		const unsigned port = claims_port_at(place, 3);

		cr_assert(claims_share(port) == claims_share(place) && !is_tried[port]);
		is_tried[port] = true;
	}
}

Test(claims, hundreds_of_jobs_get_ports_and_the_node_keeps_some)
{
	unsigned nr_jobs = 0, port = UINT16_MAX;

	cr_assert_eq(claims_share(port), 1024);
	for (; claims_share(port); nr_jobs++)
		port -= claims_share(port);
	cr_assert_geq(nr_jobs, 450);
	cr_assert_geq(port - CLAIMS_WELL_KNOWN_END, 4000);
}
