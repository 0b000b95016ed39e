/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/inet_datagram.h"

#include <errno.h>
#include <netinet/udp.h>
#include <string.h>
#include <time.h>
#include <linux/errqueue.h> /* after <time.h>, whose struct timespec it needs */

#include "common/bytes.h"
#include "migrate/net/inet_sockets.h"

union control {
	struct cmsghdr header;
	uint8_t bytes[1024];
};

int inet_datagram_want_destination(int fd, bool want)
{
	bool v6 = inet_option_get(fd, SOL_SOCKET, SO_DOMAIN) == AF_INET6;
	int level = v6 ? IPPROTO_IPV6 : IPPROTO_IP, name = v6 ? IPV6_RECVPKTINFO : IP_PKTINFO;
	int before = inet_option_get(fd, level, name), r = inet_option_set(fd, level, name, want);

	return r ? r : before;
}

static bool is(const struct cmsghdr *c, int level, int type)
{
	return c->cmsg_level == level && c->cmsg_type == type;
}

static uint8_t small_int(struct cmsghdr *c)
{
	int value;

	memcpy(&value, CMSG_DATA(c), sizeof(value));
	return (uint8_t)value;
}

static void read_control(struct cmsghdr *c, struct inet_packet *p, int *merged_size)
{
	struct sock_extended_err error;
	struct in6_pktinfo v6;
	struct in_pktinfo v4;

	if (is(c, IPPROTO_IP, IP_PKTINFO)) {
		memcpy(&v4, CMSG_DATA(c), sizeof(v4));
		/* The first is the node's own address also for a broadcast, but is not always set.
		 */
		p->to = inet_end_make(AF_INET,
				      v4.ipi_spec_dst.s_addr ? &v4.ipi_spec_dst : &v4.ipi_addr,
				      p->to.port);
	} else if (is(c, IPPROTO_IPV6, IPV6_PKTINFO)) {
		memcpy(&v6, CMSG_DATA(c), sizeof(v6));
		p->to = inet_end_make(AF_INET6, &v6.ipi6_addr, p->to.port);
	} else if (is(c, IPPROTO_IP, IP_TTL) || is(c, IPPROTO_IPV6, IPV6_HOPLIMIT)) {
		p->hop_limit = small_int(c);
	} else if (is(c, IPPROTO_IP, IP_TOS)) {
		p->traffic_class = *CMSG_DATA(c);
	} else if (is(c, IPPROTO_IPV6, IPV6_TCLASS)) {
		p->traffic_class = small_int(c);
	} else if (is(c, IPPROTO_UDP, UDP_GRO)) {
		memcpy(merged_size, CMSG_DATA(c), sizeof(*merged_size));
	} else if (is(c, IPPROTO_IP, IP_RECVERR) || is(c, IPPROTO_IPV6, IPV6_RECVERR)) {
		memcpy(&error, CMSG_DATA(c), sizeof(error));
		if (error.ee_origin == SO_EE_ORIGIN_ICMP || error.ee_origin == SO_EE_ORIGIN_ICMP6) {
			p->error_type = error.ee_type;
			p->error_code = error.ee_code;
			p->size = (uint16_t)error.ee_info;
		}
	}
}

int inet_datagram_receive(int fd, const struct inet_end *local, int flags, inet_packet_fn fn,
			  void *ctx)
{
	uint8_t data[INET_PACKET_MAX];
	struct inet_packet p = { .to = *local, .protocol = IPPROTO_UDP, .data = data };
	struct iovec part = { data, sizeof(data) };
	union inet_sockaddr from = { 0 };
	union control control;
	struct msghdr m = { &from, sizeof(from), &part, 1, &control, sizeof(control), 0 };
	ssize_t left = recvmsg(fd, &m, flags | MSG_DONTWAIT);
	int merged_size = 0;

	if (left < 0)
		return -errno;
	p.from = inet_end_of(&from);
	for (struct cmsghdr *c = CMSG_FIRSTHDR(&m); c; c = CMSG_NXTHDR(&m, c))
		read_control(c, &p, &merged_size);
	if (inet_end_family(&p.from) != inet_end_family(&p.to))
		return 0;
	if (flags & MSG_ERRQUEUE) {
		put_be16(data, p.to.port);
		put_be16(data + 2, p.from.port);
		put_be32(data + 4, (uint32_t)INET_QUOTED_LEN << 16);
		p.len = INET_QUOTED_LEN;
		if (p.error_type)
			fn(ctx, &p);
		return 0;
	}
	do {
		p.len = (uint32_t)(merged_size > 0 && merged_size < left ? merged_size : left);
		fn(ctx, &p);
		p.data += p.len;
		left -= p.len;
	} while (left > 0);
	return 0;
}

static void add_control(struct msghdr *m, int level, int type, const void *data, size_t len)
{
	struct cmsghdr *c = (void *)((uint8_t *)m->msg_control + m->msg_controllen);

	*c = (struct cmsghdr){ .cmsg_len = CMSG_LEN(len), .cmsg_level = level, .cmsg_type = type };
	memcpy(CMSG_DATA(c), data, len);
	m->msg_controllen += CMSG_SPACE(len);
}

int inet_datagram_send(int fd, int family, const struct inet_packet *p)
{
	struct iovec part = { (void *)(uintptr_t)p->data, p->len };
	const int traffic_class = p->traffic_class, hop_limit = p->hop_limit;
	union control control = { 0 };
	struct in6_pktinfo v6 = { 0 };
	struct in_pktinfo v4 = { 0 };
	union inet_sockaddr to;
	struct msghdr m = { &to, inet_end_sockaddr(&p->to, family, &to), &part, 1, &control, 0, 0 };

	if (inet_end_family(&p->from) == AF_INET) {
		memcpy(&v4.ipi_spec_dst, inet_end_bytes(&p->from), sizeof(v4.ipi_spec_dst));
		add_control(&m, IPPROTO_IP, IP_PKTINFO, &v4, sizeof(v4));
		add_control(&m, IPPROTO_IP, IP_TOS, &traffic_class, sizeof(traffic_class));
		if (hop_limit)
			add_control(&m, IPPROTO_IP, IP_TTL, &hop_limit, sizeof(hop_limit));
	} else {
		memcpy(&v6.ipi6_addr, p->from.address, sizeof(v6.ipi6_addr));
		add_control(&m, IPPROTO_IPV6, IPV6_PKTINFO, &v6, sizeof(v6));
		add_control(&m, IPPROTO_IPV6, IPV6_TCLASS, &traffic_class, sizeof(traffic_class));
		if (hop_limit)
			add_control(&m, IPPROTO_IPV6, IPV6_HOPLIMIT, &hop_limit, sizeof(hop_limit));
	}
	return sendmsg(fd, &m, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
}
