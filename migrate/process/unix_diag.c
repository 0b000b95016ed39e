/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/unix_diag.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "common/cleanup.h"
#include "common/net/netns.h"

enum { BOTH_DIRECTIONS = 3 };

static void take_attribute(struct unix_sock *s, const struct rtattr *a)
{
	struct unix_diag_rqlen queue;

	if (a->rta_type == UNIX_DIAG_NAME) {
		s->named = true;
	} else if (a->rta_type == UNIX_DIAG_PEER && RTA_PAYLOAD(a) >= sizeof(s->peer)) {
		memcpy(&s->peer, a + 1, sizeof(s->peer));
	} else if (a->rta_type == UNIX_DIAG_SHUTDOWN && RTA_PAYLOAD(a) >= 1) {
		s->shut_down = *(const uint8_t *)(a + 1) == BOTH_DIRECTIONS;
	} else if (a->rta_type == UNIX_DIAG_RQLEN && RTA_PAYLOAD(a) >= sizeof(queue)) {
		memcpy(&queue, a + 1, sizeof(queue));
		s->waiting = queue.udiag_rqueue;
		s->backlog = queue.udiag_wqueue;
	}
}

static int add(struct unix_socks *u, struct nlmsghdr *h)
{
	struct unix_diag_msg *m = NLMSG_DATA(h);
	long left = (long)(h->nlmsg_len - NLMSG_LENGTH(sizeof(*m)));
	struct unix_sock s = {
		.ino = m->udiag_ino,
		.type = m->udiag_type,
		.listens = m->udiag_state == TCP_LISTEN,
		.connected = m->udiag_state == TCP_ESTABLISHED,
	};

	for (struct rtattr *a = (struct rtattr *)(m + 1); RTA_OK(a, left); a = RTA_NEXT(a, left))
		take_attribute(&s, a);
	if (u->nr == u->cap) {
		size_t cap = u->cap ? 2 * u->cap : 16;
		struct unix_sock *bigger = reallocarray(u->v, cap, sizeof(*bigger));

		if (!bigger)
			return -ENOMEM;
		u->v = bigger;
		u->cap = cap;
	}
	u->v[u->nr++] = s;
	return 0;
}

/* Returns 1 if more is to come, 0 at the end, or -errno. */
static int take_answer(struct unix_socks *u, struct nlmsghdr *h, long len)
{
	for (; NLMSG_OK(h, len); h = NLMSG_NEXT(h, len)) {
		if (h->nlmsg_type == NLMSG_ERROR)
			return ((const struct nlmsgerr *)NLMSG_DATA(h))->error;
		if (h->nlmsg_type == SOCK_DIAG_BY_FAMILY && add(u, h))
			return -ENOMEM;
		if (h->nlmsg_type == NLMSG_DONE || !(h->nlmsg_flags & NLM_F_MULTI))
			return 0;
	}
	return 1;
}

/* INO 0: all sockets. */
static int query(struct unix_socks *u, int ns, uint32_t ino)
{
	const struct {
		struct nlmsghdr h;
		struct unix_diag_req req;
	} q = {
		.h = { .nlmsg_len = sizeof(q),
		       .nlmsg_type = SOCK_DIAG_BY_FAMILY,
		       .nlmsg_flags = NLM_F_REQUEST | (ino ? 0 : NLM_F_DUMP) },
		.req = { .sdiag_family = AF_UNIX,
			 .udiag_states = ~0U,
			 .udiag_ino = ino,
			 .udiag_show = UDIAG_SHOW_PEER | UDIAG_SHOW_NAME | UDIAG_SHOW_RQLEN,
			 .udiag_cookie = { ~0U, ~0U } },
	};
	_cleanup_close_ int sock = netns_socket(ns, AF_NETLINK, SOCK_RAW, NETLINK_SOCK_DIAG);
	struct nlmsghdr buf[32768 / sizeof(struct nlmsghdr)];
	int r = 1;

	if (sock < 0)
		return sock;
	if (send(sock, &q, sizeof(q), 0) < 0)
		return -errno;
	while (r > 0) {
		ssize_t n = recv(sock, buf, sizeof(buf), 0);

		r = n < 0 ? -errno : take_answer(u, buf, n);
	}
	return r;
}

static int by_ino(const void *a, const void *b)
{
	const struct unix_sock *x = a, *y = b;

	return (x->ino > y->ino) - (x->ino < y->ino);
}

int unix_socks_read(struct unix_socks *u, pid_t pid)
{
	int r = query(u, NETNS_HERE, 0);

	if (!r && netns_is_other(pid)) {
		_cleanup_close_ int ns = netns_of(pid);

		r = query(u, ns, 0);
	}
	if (u->nr)
		qsort(u->v, u->nr, sizeof(*u->v), by_ino);
	return r;
}

const struct unix_sock *unix_socks_find(const struct unix_socks *u, uint64_t ino)
{
	const struct unix_sock key = { .ino = (uint32_t)ino };

	return u->nr ? bsearch(&key, u->v, u->nr, sizeof(*u->v), by_ino) : NULL;
}

void unix_socks_release(struct unix_socks *u)
{
	free(u->v);
	*u = (struct unix_socks){ 0 };
}

int unix_sock_read(uint64_t ino, struct unix_sock *ret_sock)
{
	struct unix_socks u = { 0 };
	int r = query(&u, NETNS_HERE, (uint32_t)ino);

	if (!r && !u.nr)
		r = -ENOENT;
	if (!r)
		*ret_sock = u.v[0];
	unix_socks_release(&u);
	return r;
}
