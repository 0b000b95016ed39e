/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/tap.h"

#include <errno.h>
#include <linux/filter.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"
#include "migrate/net/inet_sockets.h"

enum { BATCH = 32, BATCHES_PER_TURN = 8, DRAIN_BATCHES = 1024, RECEIVE_BUFFER = 16 << 20 };
/* Every TCP packet of the node runs through the filter, so it tests few ranges of ports. */
enum { RANGES_MAX = 64 };

static const struct {
	int family, protocol;
} kinds[] = {
	{ AF_INET, IPPROTO_TCP },
	{ AF_INET6, IPPROTO_TCP },
	{ AF_INET, IPPROTO_ICMP },
	{ AF_INET6, IPPROTO_ICMPV6 },
};

struct source {
	struct tap *tap;
	int fd, family, protocol;
	uv_poll_t poll;
};

struct slot {
	union inet_sockaddr from;
	_Alignas(struct cmsghdr) uint8_t control[128];
	struct iovec part;
	uint8_t bytes[INET_PACKET_MAX];
};

struct tap {
	struct source sources[ARRAY_LEN(kinds)];
	inet_packet_fn fn;
	void *ctx;
	struct slot slots[BATCH];
};

/* A raw socket of IPv6 gets no IP header. */
static int parse_v6(struct msghdr *m, size_t len, int protocol, struct inet_packet *p)
{
	struct in6_pktinfo info = { 0 };
	int traffic_class = 0;

	for (struct cmsghdr *c = CMSG_FIRSTHDR(m); c; c = CMSG_NXTHDR(m, c))
		if (c->cmsg_type == IPV6_PKTINFO)
			memcpy(&info, CMSG_DATA(c), sizeof(info));
		else if (c->cmsg_type == IPV6_TCLASS)
			memcpy(&traffic_class, CMSG_DATA(c), sizeof(traffic_class));
	*p = (struct inet_packet){
		.from = inet_end_of(m->msg_name),
		.to = inet_end_make(AF_INET6, &info.ipi6_addr, 0),
		.traffic_class = (uint8_t)traffic_class,
	};
	if (inet_end_family(&p->from) != AF_INET6)
		return -EBADMSG;
	return inet_packet_parse_transport(p, protocol, m->msg_iov->iov_base, len);
}

static bool parse(const struct source *s, struct mmsghdr *m, struct inet_packet *p)
{
	int r = s->family == AF_INET ?
			inet_packet_parse(m->msg_hdr.msg_iov->iov_base, m->msg_len, p) :
			parse_v6(&m->msg_hdr, m->msg_len, s->protocol, p);

	/* The job's end computes a new checksum, so this is the only check. */
	return !r && !(m->msg_hdr.msg_flags & MSG_TRUNC) && p->protocol == IPPROTO_TCP &&
	       (p->error_type || inet_packet_is_intact(p));
}

/* Returns true if more may be waiting. */
static bool read_batch(struct source *s)
{
	struct inet_packet packets[BATCH];
	struct mmsghdr messages[BATCH];
	struct tap *tap = s->tap;
	int n, nr = 0;

	for (int i = 0; i < BATCH; i++) {
		struct slot *slot = &tap->slots[i];

		slot->part = (struct iovec){ slot->bytes, sizeof(slot->bytes) };
		messages[i].msg_hdr = (struct msghdr){ &slot->from,
						       sizeof(slot->from),
						       &slot->part,
						       1,
						       slot->control,
						       sizeof(slot->control),
						       0 };
	}
	n = recvmmsg(s->fd, messages, BATCH, 0, NULL);
	for (int i = 0; i < n; i++)
		nr += parse(s, &messages[i], &packets[nr]);
	for (int i = 0; i < nr; i++)
		if (i + 1 == nr || !inet_packet_supersedes(&packets[i + 1], &packets[i]))
			tap->fn(tap->ctx, &packets[i]);
	return n == BATCH;
}

static void readable(uv_poll_t *poll, int status, int events)
{
	(void)status;
	(void)events;
	for (int i = 0; i < BATCHES_PER_TURN && read_batch(poll->data); i++)
		;
}

void tap_drain(struct tap *tap)
{
	for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
		for (int k = 0; k < DRAIN_BATCHES && read_batch(&tap->sources[i]); k++)
			;
}

/* Ports that are at most GAP apart share a range. Returns false if there are too many ranges. */
static bool add_ranges(struct sock_fprog *program, const struct port_set *ports, unsigned gap)
{
	unsigned nr = 0;

	for (unsigned first = 1, last; first <= UINT16_MAX; first++) {
		struct sock_filter *code = program->filter + program->len;

		if (!port_set_has(ports, first))
			continue;
		last = first;
		for (unsigned port = first + 1; port <= last + gap; port++)
			last = port_set_has(ports, port) ? port : last;
		if (nr++ == RANGES_MAX)
			return false;
		code[0] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, first, 0, 2);
		code[1] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, last, 1, 0);
		code[2] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, UINT32_MAX);
		program->len += 3;
		first = last;
	}
	return true;
}

int tap_select(struct tap *tap, const struct port_set *ports)
{
	struct sock_filter code[3 + 3 * RANGES_MAX] = { [1] = BPF_STMT(BPF_LD | BPF_H | BPF_IND,
								       2) };
	struct sock_fprog program = { 2, code };

	for (unsigned gap = 1; !add_ranges(&program, ports, gap); gap *= 4)
		program.len = 2;
	code[program.len++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0);
	for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
		const struct source *s = &tap->sources[i];

		if (s->fd < 0 || s->protocol != IPPROTO_TCP)
			continue;
		/* X is the offset of the TCP header. */
		code[0] = (struct sock_filter)
			BPF_STMT(BPF_LDX | (s->family == AF_INET ? BPF_B | BPF_MSH : BPF_IMM), 0);
		if (setsockopt(s->fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)))
			return -errno;
	}
	return 0;
}

static int open_source(struct source *s, uv_loop_t *loop)
{
	int r;

	s->fd = socket(s->family, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, s->protocol);
	if (s->fd < 0)
		return errno == EAFNOSUPPORT ? 0 : -errno;
	r = inet_option_set(s->fd, SOL_SOCKET, SO_RCVBUFFORCE, RECEIVE_BUFFER);
	if (!r && s->family == AF_INET6)
		r = inet_option_set(s->fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1);
	if (!r && s->family == AF_INET6)
		r = inet_option_set(s->fd, IPPROTO_IPV6, IPV6_RECVTCLASS, 1);
	s->poll.data = s;
	r = r ? r : uv_poll_init(loop, &s->poll, s->fd);
	return r ? r : uv_poll_start(&s->poll, UV_READABLE, readable);
}

int tap_new(uv_loop_t *loop, inet_packet_fn fn, void *ctx, struct tap **ret_tap)
{
	struct tap *tap = calloc(1, sizeof(*tap));
	int r = 0;

	if (!tap)
		return -ENOMEM;
	tap->fn = fn;
	tap->ctx = ctx;
	*ret_tap = tap;
	for (size_t i = 0; i < ARRAY_LEN(kinds) && !r; i++) {
		tap->sources[i] = (struct source){ tap, -1, kinds[i].family, kinds[i].protocol,
						   .poll = { 0 } };
		r = open_source(&tap->sources[i], loop);
	}
	return r ? r : tap_select(tap, &(struct port_set){ 0 });
}
