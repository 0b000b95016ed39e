/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/echo.h"

#include <netinet/icmp6.h>
#include <netinet/ip_icmp.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/net/netns.h"
#include "migrate/net/inet_datagram.h"
#include "migrate/net/inet_sockets.h"

enum { NUMBER_AT = 4 };

static int open_raw(int ns, int family)
{
	return netns_socket(ns, family, SOCK_RAW | SOCK_NONBLOCK,
			    family == AF_INET ? IPPROTO_ICMP : IPPROTO_ICMPV6);
}

static void give_to_job(const struct echo_socket *s, const struct inet_packet *reply)
{
	_cleanup_close_ int fd = open_raw(s->all->ns, s->family);

	/* The option allows the peer's address as the sender's. */
	if (s->family == AF_INET)
		inet_option_set(fd, IPPROTO_IP, IP_TRANSPARENT, 1);
	else
		inet_option_set(fd, IPPROTO_IPV6, IPV6_TRANSPARENT, 1);
	inet_datagram_send(fd, s->family, reply);
}

/* The socket gets all ICMP messages of the node, those of IPv4 with their IP header. */
static void received(void *ctx, const struct inet_packet *packet)
{
	const struct echo_socket *s = ctx;
	const uint32_t skipped = s->family == AF_INET ? (packet->data[0] & 0xfu) * 4 : 0;
	struct inet_packet p = *packet;

	if (p.len < skipped + ICMP_MINLEN)
		return;
	p.data += skipped;
	p.len -= skipped;
	if (p.data[0] != (s->family == AF_INET ? ICMP_ECHOREPLY : ICMP6_ECHO_REPLY))
		return;
	for (struct echo *e = s->all->waiting; e < s->all->waiting + ECHOES_MAX; e++) {
		if (memcmp(&e->peer, &p.from, sizeof(e->peer)) != 0 ||
		    memcmp(e->number, p.data + NUMBER_AT, sizeof(e->number)) != 0)
			continue;
		p.to = e->job;
		give_to_job(s, &p);
		*e = (struct echo){ 0 };
		return;
	}
}

static void readable(uv_poll_t *poll, int status, int events)
{
	struct echo_socket *s = poll->data;
	const struct inet_end any = inet_end_make(s->family, &in6addr_any, 0);

	(void)status;
	(void)events;
	inet_datagram_receive(s->fd, &any, 0, received, s);
}

static bool open_socket(struct echoes *all, struct echo_socket *s, int family)
{
	const struct socket_owner own = socket_owner_set(all->owner);
	_cleanup_close_ int fd = open_raw(NETNS_HERE, family);

	socket_owner_set(own);
	if (fd < 0 || uv_poll_init(all->loop, &s->poll, fd))
		return false;
	s->all = all;
	s->fd = TAKE_FD(fd);
	s->family = family;
	s->poll.data = s;
	return !uv_poll_start(&s->poll, UV_READABLE, readable);
}

void echoes_send(struct echoes *all, const struct inet_packet *request)
{
	const int family = inet_end_family(&request->to);
	struct echo_socket *s = &all->sockets[family == AF_INET6];
	struct echo *e = &all->waiting[all->nr_sent++ % ECHOES_MAX];
	struct inet_packet p = *request;

	if (!s->all && !open_socket(all, s, family))
		return;
	e->job = p.from;
	e->peer = p.to;
	memcpy(e->number, p.data + NUMBER_AT, sizeof(e->number));
	p.from = inet_end_make(family, &in6addr_any, 0);
	inet_datagram_send(s->fd, family, &p);
}
