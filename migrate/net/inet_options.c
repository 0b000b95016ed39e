/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/inet_options.h"

#include <errno.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/net/inet_sockets.h"
#include "common/net/netns.h"

/* The C library of Debian 12 lacks these. The numbers are the same on all architectures. */
enum {
	LINUX_IP_LOCAL_PORT_RANGE = 51,
	LINUX_IPV6_FLOWINFO = 11,
	LINUX_IPV6_FLOWINFO_SEND = 33,
	LINUX_TCP_AO_INFO = 40,
	LINUX_TCP_RTO_MAX_MS = 44,
	LINUX_TCP_RTO_MIN_US = 45,
	LINUX_TCP_DELACK_MAX_US = 46,
};

enum { VALUE_MAX = 16 }; /* the name of a congestion control algorithm */

enum scope {
	ANY,
	ONLY_UDP, /* TCP keeps other things in these fields */
	UNCONNECTED, /* TCP: a connection changes the value, or has no use for it */
};

/* The position of an option in this table is part of the format: add new ones at the end. */
#define OPTION(level, name, scope) { level, name, scope, #name }
#define NEW_OPTION(level, name) { level, LINUX_##name, ANY, #name }
static const struct option {
	int level, name;
	enum scope scope;
	const char *text;
} carried[] = {
	OPTION(SOL_SOCKET, SO_REUSEPORT, ANY),
	OPTION(SOL_SOCKET, SO_TIMESTAMP_OLD, ANY),
	OPTION(SOL_SOCKET, SO_TIMESTAMPNS_OLD, ANY),
	OPTION(SOL_SOCKET, SO_TIMESTAMP_NEW, ANY),
	OPTION(SOL_SOCKET, SO_TIMESTAMPNS_NEW, ANY),
	OPTION(SOL_SOCKET, SO_RXQ_OVFL, ANY),
	OPTION(SOL_SOCKET, SO_PEEK_OFF, ANY),
	OPTION(SOL_SOCKET, SO_MAX_PACING_RATE, ANY),
	OPTION(SOL_SOCKET, SO_SELECT_ERR_QUEUE, ANY),
	OPTION(SOL_SOCKET, SO_BUSY_POLL, ANY),
	OPTION(SOL_SOCKET, SO_RCVMARK, ANY),
	OPTION(IPPROTO_IP, IP_TOS, ANY),
	OPTION(SOL_SOCKET, SO_PRIORITY, ANY), /* after IP_TOS, which changes it */
	OPTION(IPPROTO_IP, IP_TTL, ANY),
	OPTION(IPPROTO_IP, IP_PKTINFO, ANY),
	OPTION(IPPROTO_IP, IP_RECVERR, ANY),
	OPTION(IPPROTO_IP, IP_RECVTOS, ANY),
	OPTION(IPPROTO_IP, IP_RECVTTL, ANY),
	OPTION(IPPROTO_IP, IP_RECVORIGDSTADDR, ANY),
	OPTION(IPPROTO_IP, IP_MTU_DISCOVER, ANY),
	OPTION(IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, ANY),
	OPTION(IPPROTO_IP, IP_RECVOPTS, ONLY_UDP),
	OPTION(IPPROTO_IP, IP_RECVFRAGSIZE, ONLY_UDP),
	OPTION(IPPROTO_IP, IP_RECVERR_RFC4884, ONLY_UDP),
	OPTION(IPPROTO_IP, IP_MULTICAST_TTL, ONLY_UDP),
	OPTION(IPPROTO_IP, IP_MULTICAST_LOOP, ONLY_UDP),
	OPTION(IPPROTO_IP, IP_MULTICAST_ALL, ONLY_UDP),
	NEW_OPTION(IPPROTO_IP, IP_LOCAL_PORT_RANGE),
	OPTION(IPPROTO_IPV6, IPV6_TCLASS, ANY),
	OPTION(IPPROTO_IPV6, IPV6_UNICAST_HOPS, ANY),
	OPTION(IPPROTO_IPV6, IPV6_RECVERR, ANY),
	OPTION(IPPROTO_IPV6, IPV6_RECVTCLASS, ANY),
	OPTION(IPPROTO_IPV6, IPV6_RECVHOPLIMIT, ANY),
	OPTION(IPPROTO_IPV6, IPV6_RECVORIGDSTADDR, ANY),
	OPTION(IPPROTO_IPV6, IPV6_MTU_DISCOVER, ANY),
	OPTION(IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, ANY),
	NEW_OPTION(IPPROTO_IPV6, IPV6_FLOWINFO),
	NEW_OPTION(IPPROTO_IPV6, IPV6_FLOWINFO_SEND),
	OPTION(IPPROTO_IPV6, IPV6_DONTFRAG, ONLY_UDP),
	OPTION(IPPROTO_IPV6, IPV6_RECVPATHMTU, ONLY_UDP),
	OPTION(IPPROTO_IPV6, IPV6_RECVFRAGSIZE, ONLY_UDP),
	OPTION(IPPROTO_IPV6, IPV6_RECVERR_RFC4884, ONLY_UDP),
	OPTION(IPPROTO_IPV6, IPV6_2292PKTINFO, ONLY_UDP),
	OPTION(IPPROTO_IPV6, IPV6_2292HOPLIMIT, ONLY_UDP),
	OPTION(IPPROTO_IPV6, IPV6_MULTICAST_HOPS, ONLY_UDP),
	OPTION(IPPROTO_IPV6, IPV6_MULTICAST_LOOP, ONLY_UDP),
	OPTION(IPPROTO_IPV6, IPV6_MULTICAST_ALL, ONLY_UDP),
	OPTION(IPPROTO_TCP, TCP_CONGESTION, ANY),
	OPTION(IPPROTO_TCP, TCP_USER_TIMEOUT, ANY),
	OPTION(IPPROTO_TCP, TCP_NOTSENT_LOWAT, ANY),
	OPTION(IPPROTO_TCP, TCP_INQ, ANY),
	OPTION(IPPROTO_TCP, TCP_SYNCNT, ANY),
	OPTION(IPPROTO_TCP, TCP_LINGER2, ANY),
	OPTION(IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, ANY),
	OPTION(IPPROTO_TCP, TCP_TX_DELAY, ANY),
	NEW_OPTION(IPPROTO_TCP, TCP_RTO_MAX_MS),
	NEW_OPTION(IPPROTO_TCP, TCP_RTO_MIN_US),
	NEW_OPTION(IPPROTO_TCP, TCP_DELACK_MAX_US),
	OPTION(IPPROTO_TCP, TCP_DEFER_ACCEPT, UNCONNECTED),
	OPTION(IPPROTO_TCP, TCP_SAVE_SYN, UNCONNECTED),
	OPTION(IPPROTO_TCP, TCP_FASTOPEN, UNCONNECTED),
	OPTION(IPPROTO_TCP, TCP_FASTOPEN_CONNECT, UNCONNECTED),
	OPTION(IPPROTO_TCP, TCP_FASTOPEN_NO_COOKIE, UNCONNECTED),
	OPTION(IPPROTO_TCP, TCP_MAXSEG, UNCONNECTED),
	OPTION(IPPROTO_TCP, TCP_WINDOW_CLAMP, UNCONNECTED),
	OPTION(IPPROTO_UDP, UDP_SEGMENT, ONLY_UDP),
	OPTION(IPPROTO_UDP, UDP_GRO, ONLY_UDP),
	OPTION(IPPROTO_UDP, UDP_NO_CHECK6_TX, ONLY_UDP),
	OPTION(IPPROTO_UDP, UDP_NO_CHECK6_RX, ONLY_UDP),
};

/* A socket cannot move if one of these is set. */
static const struct option fixed[] = {
	{ SOL_SOCKET, SO_BINDTOIFINDEX, ANY, "is bound to a network interface" },
	{ IPPROTO_IP, IP_UNICAST_IF, ANY, "is bound to a network interface" },
	{ IPPROTO_IPV6, IPV6_UNICAST_IF, ANY, "is bound to a network interface" },
	{ IPPROTO_IP, IP_MULTICAST_IF, ONLY_UDP, "uses multicast" },
	{ IPPROTO_IPV6, IPV6_MULTICAST_IF, ONLY_UDP, "uses multicast" },
	{ SOL_SOCKET, SO_LOCK_FILTER, ANY, "has a locked packet filter" },
	{ SOL_SOCKET, SO_MARK, ANY, "uses SO_MARK" },
	{ SOL_SOCKET, SO_ZEROCOPY, ANY, "uses SO_ZEROCOPY" },
	{ SOL_SOCKET, SO_TIMESTAMPING_OLD, ANY, "uses SO_TIMESTAMPING" },
	{ SOL_SOCKET, SO_TXTIME, ANY, "uses SO_TXTIME" },
	{ IPPROTO_IP, IP_TRANSPARENT, ANY, "is a transparent proxy's" },
	{ IPPROTO_IP, IP_MINTTL, ANY, "uses IP_MINTTL" },
	{ IPPROTO_IPV6, IPV6_MINHOPCOUNT, ANY, "uses IPV6_MINHOPCOUNT" },
	{ IPPROTO_IP, IP_OPTIONS, ANY, "sends IP options" },
	{ IPPROTO_IPV6, IPV6_HOPOPTS, ANY, "sends IP options" },
	{ IPPROTO_IPV6, IPV6_DSTOPTS, ANY, "sends IP options" },
	{ IPPROTO_IPV6, IPV6_RTHDR, ANY, "sends IP options" },
	{ IPPROTO_TCP, TCP_ULP, ANY, "uses the kernel's TLS or another upper layer" },
	{ IPPROTO_UDP, UDP_CORK, ONLY_UDP, "is corked" },
	{ IPPROTO_UDP, UDP_ENCAP, ONLY_UDP, "uses UDP_ENCAP" },
};

struct value {
	uint8_t len; /* 0: the socket or the kernel lacks the option */
	uint8_t bytes[VALUE_MAX];
};

struct kind {
	bool is_v6, is_udp;
};

struct inet_defaults {
	int ns;
	struct {
		bool is_read;
		struct value values[ARRAY_LEN(carried)];
	} of[2][2]; /* by is_v6 and is_udp */
};

static struct kind kind_of(int fd)
{
	return (struct kind){ inet_option_get(fd, SOL_SOCKET, SO_DOMAIN) == AF_INET6,
			      inet_option_get(fd, SOL_SOCKET, SO_PROTOCOL) == IPPROTO_UDP };
}

static bool applies(const struct option *o, struct kind kind)
{
	if (o->level == IPPROTO_IPV6 && !kind.is_v6)
		return false;
	return kind.is_udp ? o->level != IPPROTO_TCP : o->scope != ONLY_UDP;
}

static struct value read_value(int fd, const struct option *o)
{
	struct value v = { 0 };
	socklen_t len = sizeof(v.bytes);

	if (!getsockopt(fd, o->level, o->name, v.bytes, &len) && len <= sizeof(v.bytes))
		v.len = (uint8_t)len;
	return v;
}

struct inet_defaults *inet_defaults_new(int ns)
{
	struct inet_defaults *defaults = calloc(1, sizeof(*defaults));

	if (defaults)
		defaults->ns = ns;
	return defaults;
}

static int read_defaults(int ns, struct kind kind, struct value ret_values[ARRAY_LEN(carried)])
{
	_cleanup_close_ int fd = netns_socket(ns, kind.is_v6 ? AF_INET6 : AF_INET,
					      kind.is_udp ? SOCK_DGRAM : SOCK_STREAM, 0);

	for (size_t i = 0; fd >= 0 && i < ARRAY_LEN(carried); i++)
		ret_values[i] = read_value(fd, &carried[i]);
	return fd < 0 ? fd : 0;
}

int inet_options_save(int fd, bool is_connection, struct inet_defaults *defaults,
		      struct wire_writer *w)
{
	const struct kind kind = kind_of(fd);
	struct value *usual = defaults->of[kind.is_v6][kind.is_udp].values;
	bool *is_read = &defaults->of[kind.is_v6][kind.is_udp].is_read;
	int r = *is_read ? 0 : read_defaults(defaults->ns, kind, usual);

	if (r)
		return r;
	*is_read = true;
	for (size_t i = 0; i < ARRAY_LEN(carried); i++) {
		const struct option *o = &carried[i];
		struct value v = { 0 };
		bool is_chosen;

		if (applies(o, kind) && !(is_connection && o->scope == UNCONNECTED))
			v = read_value(fd, o);
		if (!v.len)
			continue;
		/* A connection that has ended leaves values that the program has not chosen. */
		is_chosen = memcmp(&v, &usual[i], sizeof(v)) != 0 && o->scope != UNCONNECTED;
		wire_put_bytes(w, (uint8_t[]){ (uint8_t)i, is_chosen }, 2);
		wire_put_blob(w, &(struct wire_blob){ v.bytes, v.len });
	}
	return w->err;
}

static int restore_value(int fd, const struct option *o, const struct wire_blob *wanted)
{
	const struct value has = read_value(fd, o);

	if (has.len == wanted->len && !memcmp(has.bytes, wanted->p, has.len))
		return 0;
	return setsockopt(fd, o->level, o->name, wanted->p, wanted->len) ? -errno : 0;
}

int inet_options_restore(int fd, const struct wire_blob *options, const char **ret_name)
{
	struct wire_reader reader = wire_reader_of(options);

	while (reader.p < reader.end) {
		struct wire_blob value;
		uint8_t nr, is_chosen;
		bool is_known;
		int r;

		if (wire_get_u8(&reader, &nr) || wire_get_u8(&reader, &is_chosen) ||
		    wire_get_blob(&reader, &value) || !value.len)
			return -EBADMSG;
		is_known = nr < ARRAY_LEN(carried);
		r = is_known ? restore_value(fd, &carried[nr], &value) : -ENOPROTOOPT;
		if (r && is_chosen) {
			*ret_name = is_known ? carried[nr].text : "of a newer version of CFS";
			return r;
		}
	}
	return 0;
}

const char *inet_options_obstacle(int fd)
{
	static const uint8_t unset[VALUE_MAX];
	const struct kind kind = kind_of(fd);

	for (size_t i = 0; i < ARRAY_LEN(fixed); i++) {
		const struct value v = applies(&fixed[i], kind) ? read_value(fd, &fixed[i]) :
								  (struct value){ 0 };

		/* The kernel builds an MPTCP listener from this upper layer. */
		if (memcmp(v.bytes, unset, v.len) != 0 && memcmp(v.bytes, "mptcp", 6) != 0)
			return fixed[i].text;
	}
	/* This fails for a socket that has no keys. */
	if (!kind.is_udp && inet_option_get(fd, IPPROTO_TCP, LINUX_TCP_AO_INFO) >= 0)
		return "has TCP-AO keys";
	return NULL;
}
