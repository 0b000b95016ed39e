/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The input is read as a packet of a job's device, and as a batch from a tunnel. Whatever the
 * gateway would put on the wire for it has the address and the port of the job's one socket.
 */
#include <assert.h>
#include <string.h>

#include "migrate/net/forward/claims.h"
#include "migrate/net/forward/steps.h"
#include "tests/lib/fuzz.h"

enum { STAY = 1, PORT = 80 };

static const uint8_t own_v4[] = { 192, 0, 2, 1 };

static void check_segments(const struct inet_packet *p, bool may_leave)
{
	static uint8_t bytes[INET_HEADERS_MAX + INET_PACKET_MAX];
	struct inet_packet sent;
	struct inet_segment s;
	size_t offset = 0;

	for (bool more = true; more;) {
		more = inet_packet_segment(p, &offset, &s);
		assert(s.headers_len <= sizeof(s.headers));
		assert(s.payload >= p->data && s.payload + s.payload_len <= p->data + p->len);
		if (!may_leave)
			continue;
		memcpy(mempcpy(bytes, s.headers, s.headers_len), s.payload, s.payload_len);
		assert(!inet_packet_parse(bytes, s.headers_len + s.payload_len, &sent));
		assert(sent.protocol == IPPROTO_TCP && !sent.error_type && sent.from.port == PORT);
		assert(inet_end_is_loopback(&sent.from) ||
		       !memcmp(inet_end_bytes(&sent.from), own_v4, 4));
		assert(inet_packet_is_intact(&sent));
	}
}

static void check(const struct claims *claims, const struct inet_packet *p)
{
	struct inet_key key;

	check_segments(p, claims_sender(claims, STAY, p));
	assert(!claims_sender(claims, STAY + 1, p));
	assert(!claims_receiver(claims, p) || p->to.port == PORT);
	assert(!inet_packet_supersedes(p, p));
	if (claims_wanted_port(claims, p, &key) && claims_may_bind(claims, &key))
		assert(key.local.port >= claims->lowest_port && !inet_end_is_wildcard(&key.local));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static struct claims claims = { .nr_addresses = 1, .lowest_port = 1024 };
	const struct inet_key listener = { .local.port = PORT,
					   .protocol = IPPROTO_TCP,
					   .is_dual = true };
	struct wire_reader r = { data, data + len };
	struct inet_packet p;
	enum socket_use use;
	struct inet_key key;

	claims.addresses[0] = inet_end_make(AF_INET, own_v4, 0);
	assert(claims_add(&claims, &listener, STAY));
	if (!inet_packet_parse(data, len, &p))
		check(&claims, &p);
	while (!inet_packet_get(&r, &p))
		check(&claims, &p);
	for (r.p = data; socket_entry_get(&r, &key, &use);)
		assert(!claims_find(&claims, &key) == !inet_key_covers(&listener, &key));
	claims_remove(&claims, claims.by_key);
	return 0;
}
