/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/plan_inet.h"

#include <errno.h>
#include <linux/sock_diag.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>

#include "common/cleanup.h"
#include "common/net/inet_diag.h"
#include "migrate/net/inet_groups.h"
#include "migrate/net/inet_lock.h"
#include "migrate/net/inet_options.h"
#include "migrate/net/inet_sockets.h"
#include "common/net/netns.h"

#define URGENT "has urgent data: try again when the program has read it"

struct checker {
	struct inet_sockets sockets;
	struct reasons *reasons;
	bool is_stopped, has_groups;
	struct inet_groups groups;
};

/* No call lists a socket's groups, but only a member has a source filter for a group. */
static bool has_joined_group(struct checker *c, pid_t pid, int fd)
{
	if (!c->has_groups)
		inet_groups_read(&c->groups, pid);
	c->has_groups = true;
	for (size_t i = 0; i < c->groups.nr; i++) {
		const struct inet_group *g = &c->groups.v[i];
		const int family = inet_end_family(&g->address);
		struct group_filter filter = { .gf_interface = g->link };
		int level = family == AF_INET ? IPPROTO_IP : IPPROTO_IPV6;
		union inet_sockaddr sa;
		socklen_t len = sizeof(filter);

		memcpy(&filter.gf_group, &sa, inet_end_sockaddr(&g->address, family, &sa));
		if (!getsockopt(fd, level, MCAST_MSFILTER, &filter, &len))
			return true;
	}
	return false;
}

/*
 * The kernel lists keys only for listeners and connections. But it counts them as a socket's memory
 * for options, as it does a filter.
 */
static bool may_hide_keys(const struct inet_socket *s, int fd)
{
	uint32_t memory[SK_MEMINFO_VARS] = { 0 };
	socklen_t len = sizeof(memory), filter_len = 0;

	return s->key.protocol == IPPROTO_TCP && s->state == TCP_CLOSE &&
	       !getsockopt(fd, SOL_SOCKET, SO_MEMINFO, memory, &len) && memory[SK_MEMINFO_OPTMEM] &&
	       !getsockopt(fd, SOL_SOCKET, SO_GET_FILTER, NULL, &filter_len) && !filter_len;
}

static const char *obstacle(struct checker *c, const struct inet_socket *s, int fd)
{
	union inet_sockaddr sa = { 0 };
	socklen_t len = sizeof(sa);
	struct inet_end peer = getpeername(fd, &sa.any, &len) ? s->key.peer : inet_end_of(&sa);
	struct pollfd urgent = { fd, POLLPRI, 0 };

	if (inet_end_is_link_local(&s->key.local) || inet_end_is_link_local(&peer))
		return "has a link-local address";
	if (inet_end_is_multicast(&s->key.local) || inet_end_is_multicast(&peer) ||
	    (s->key.protocol == IPPROTO_UDP && has_joined_group(c, s->pid, fd)))
		return "uses multicast";
	if (inet_has_own_filter(fd))
		return "has a packet filter";
	if (poll(&urgent, 1, 0) > 0 && urgent.revents & POLLPRI && s->key.protocol == IPPROTO_TCP)
		return URGENT;
	return inet_options_obstacle(fd) ?: may_hide_keys(s, fd) ? "has TCP-MD5 keys" : NULL;
}

static void refuse(struct checker *c, const struct inet_socket *s, const char *what)
{
	reasons_add(c->reasons, "socket fd %d of %d %s %s", s->fd, s->pid, INET_KEY_TEXT(&s->key),
		    what);
}

static int check_socket(void *ctx, const struct inet_socket *s, int fd)
{
	const char *what = obstacle(ctx, s, fd);

	if (what)
		refuse(ctx, s, what);
	return 0;
}

static void check_other(void *ctx, const struct inet_entry *other)
{
	struct checker *c = ctx;

	if (inet_sockets_find(&c->sockets, other->inode))
		return;
	for (size_t i = 0; i < c->sockets.nr; i++) {
		const struct inet_socket *s = &c->sockets.v[i];

		if ((s->state == TCP_LISTEN || s->key.protocol == IPPROTO_UDP) &&
		    inet_key_overlaps(&s->key, &other->key))
			refuse(c, s, "shares its port with a process that stays");
	}
}

/* CRIU saves as many bytes as FIONREAD counts, which stops at urgent data. A FIN counts one. */
static bool hides_data(const struct inet_socket *s, const struct inet_entry *e)
{
	_cleanup_close_ int fd = e->state != TCP_LISTEN && e->queued > 1 ? inet_socket_open(s) : -1;
	int readable = 0;

	return fd >= 0 && !ioctl(fd, FIONREAD, &readable) && e->queued > (uint32_t)readable + 1;
}

static void check_details(void *ctx, const struct inet_entry *e)
{
	struct checker *c = ctx;
	const struct inet_socket *s = inet_sockets_find(&c->sockets, e->inode);

	if (s && e->has_md5_keys)
		refuse(c, s, "has TCP-MD5 keys");
	else if (s && c->is_stopped && hides_data(s, e))
		refuse(c, s, URGENT);
}

static int check_listed(struct checker *c, pid_t pid)
{
	_cleanup_close_ int ns = netns_of(pid), diag = inet_diag_open(ns);
	int r = inet_diag_each_detailed(diag, check_details, c);

	/* While the tree is stopped, sockets of ours hold its ports too. */
	if (r || c->is_stopped)
		return r;
	r = inet_diag_each(diag, IPPROTO_TCP, INET_STATE(TCP_LISTEN), check_other, c);
	return r ? r : inet_diag_each(diag, IPPROTO_UDP, INET_STATES_ALL, check_other, c);
}

int plan_inet_check(const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons)
{
	_cleanup_free_ struct checker *c = calloc(1, sizeof(*c));
	const pid_t root = tree->procs[0].pid;
	int r = c ? inet_sockets_list(&c->sockets, root) : -ENOMEM;

	if (!c)
		return r;
	c->reasons = reasons;
	c->is_stopped = conf->tracer != 0;
	r = r ? r : inet_sockets_each(&c->sockets, check_socket, c);
	if (!r && c->sockets.nr)
		r = check_listed(c, root);
	if (!r && c->sockets.lacks_some) {
		r = inet_sockets_list_unbound(&c->sockets, root);
		r = r ? r : inet_sockets_each(&c->sockets, check_socket, c);
	}
	inet_sockets_release(&c->sockets);
	return r;
}
