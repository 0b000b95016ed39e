/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/inet_raw.h"

#include <errno.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/net/netns.h"

enum { BATCH = 64, SEND_BUFFER = 4 << 20 };
/* The payload that fits the least MTU of IPv6. */
enum { SAFE_SEGMENT = 1280 - INET_HEADERS_MAX };

static int open_one(int ns, int family, uint32_t mark)
{
	_cleanup_close_ int fd = netns_socket(ns, family, SOCK_RAW | SOCK_NONBLOCK, IPPROTO_RAW);
	const int size = SEND_BUFFER;

	if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_MARK, &mark, sizeof(mark)) ||
			setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size))))
		return -errno;
	return TAKE_FD(fd);
}

int inet_raw_open(struct inet_raw *raw, int ns, uint32_t mark)
{
	raw->v4 = open_one(ns, AF_INET, mark);
	raw->v6 = open_one(ns, AF_INET6, mark);
	return raw->v4 < 0 ? raw->v4 : 0;
}

void inet_raw_close(struct inet_raw *raw)
{
	cleanup_close_p(&raw->v4);
	cleanup_close_p(&raw->v6);
	*raw = INET_RAW_CLOSED;
}

static int send_segments(const struct inet_raw *raw, const struct inet_packet *packet)
{
	int family = inet_end_family(&packet->to), fd = family == AF_INET ? raw->v4 : raw->v6;
	struct inet_segment segments[BATCH];
	struct mmsghdr messages[BATCH];
	struct iovec parts[BATCH][2];
	struct inet_end to = packet->to;
	union inet_sockaddr sa;
	size_t offset = 0;
	socklen_t sa_len;
	bool more = true;

	to.port = 0; /* A raw socket of IPv6 would take it for the protocol. */
	sa_len = inet_end_sockaddr(&to, family, &sa);
	while (more) {
		unsigned n;

		for (n = 0; more && n < BATCH; n++) {
			struct inet_segment *s = &segments[n];

			more = inet_packet_segment(packet, &offset, s);
			parts[n][0] = (struct iovec){ s->headers, s->headers_len };
			parts[n][1] = (struct iovec){ (void *)(uintptr_t)s->payload,
						      s->payload_len };
			messages[n].msg_hdr =
				(struct msghdr){ &sa, sa_len, parts[n], 2, NULL, 0, 0 };
		}
		if (sendmmsg(fd, messages, n, 0) < 0)
			return -errno;
	}
	return 0;
}

int inet_raw_send(const struct inet_raw *raw, const struct inet_packet *packet)
{
	struct inet_packet smaller = *packet;
	int r = send_segments(raw, packet);

	if (r != -EMSGSIZE || packet->protocol != IPPROTO_TCP || packet->error_type)
		return r;
	smaller.size = SAFE_SEGMENT;
	return send_segments(raw, &smaller);
}
