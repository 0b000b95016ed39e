/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/plan_inet.h"

#include <errno.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <string.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/inet/inet_diag.h"
#include "migrate/inet/inet_lock.h"
#include "migrate/inet/inet_sockets.h"
#include "migrate/process/netns.h"

enum { GROUPS_MAX = 256 };

struct checker {
	struct inet_sockets sockets;
	struct reasons *reasons;
	bool has_groups;
	size_t nr_groups;
	struct group_req groups[GROUPS_MAX]; /* that any socket of the namespace has joined */
};

static const struct {
	int level, name;
	const char *what;
} fixed_options[] = {
	{ SOL_SOCKET, SO_BINDTOIFINDEX, "is bound to a network interface" },
	{ SOL_SOCKET, SO_LOCK_FILTER, "has a locked packet filter" },
	{ SOL_SOCKET, SO_ZEROCOPY, "uses SO_ZEROCOPY" },
	{ IPPROTO_IP, IP_TRANSPARENT, "is a transparent proxy's" },
	{ IPPROTO_UDP, UDP_CORK, "is corked" },
};

static void add_group(struct checker *c, unsigned link, int family, const void *address)
{
	const struct inet_end group = inet_end_make(family, address, 0);
	union inet_sockaddr sa;

	if (c->nr_groups == GROUPS_MAX)
		return;
	c->groups[c->nr_groups].gr_interface = link;
	memcpy(&c->groups[c->nr_groups++].gr_group, &sa, inet_end_sockaddr(&group, family, &sa));
}

/* igmp has a line for each interface, and below it an indented one for each group. */
static void read_groups(struct checker *c, pid_t pid, const char *name)
{
	char path[64], line[256], *rest;
	unsigned link = 0;
	uint8_t v6[16];
	uint32_t v4;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/net/%s", pid, name);
	f = fopen(path, "re");
	while (f && fgets(line, sizeof(line), f)) {
		if (line[0] == '\t') {
			v4 = (uint32_t)strtoul(line, NULL, 16);
			add_group(c, link, AF_INET, &v4);
			continue;
		}
		link = (unsigned)strtoul(line, &rest, 10);
		rest += strspn(rest, " ");
		rest += strcspn(rest, " ");
		rest += strspn(rest, " ");
		if (strspn(rest, "0123456789abcdef") != 2 * sizeof(v6))
			continue;
		for (size_t i = 0; i < sizeof(v6); i++)
			v6[i] = (uint8_t)strtoul((char[]){ rest[2 * i], rest[2 * i + 1], 0 }, NULL,
						 16);
		add_group(c, link, AF_INET6, v6);
	}
	if (f)
		fclose(f);
}

/* No call lists a socket's groups, but only a member has a source filter for a group. */
static bool has_joined_group(struct checker *c, pid_t pid, int fd)
{
	if (!c->has_groups) {
		read_groups(c, pid, "igmp");
		read_groups(c, pid, "igmp6");
		c->has_groups = true;
	}
	for (size_t i = 0; i < c->nr_groups; i++) {
		const struct group_req *g = &c->groups[i];
		struct group_filter filter = { .gf_interface = g->gr_interface,
					       .gf_group = g->gr_group };
		int level = g->gr_group.ss_family == AF_INET ? IPPROTO_IP : IPPROTO_IPV6;
		socklen_t len = sizeof(filter);

		if (!getsockopt(fd, level, MCAST_MSFILTER, &filter, &len))
			return true;
	}
	return false;
}

static bool has_upper_layer(int fd)
{
	char name[16] = "";
	socklen_t len = sizeof(name);

	return !getsockopt(fd, IPPROTO_TCP, TCP_ULP, name, &len) && len && name[0];
}

static const char *obstacle(struct checker *c, const struct inet_socket *s, int fd)
{
	union inet_sockaddr sa = { 0 };
	socklen_t len = sizeof(sa);
	struct inet_end peer = getpeername(fd, &sa.any, &len) ? s->key.peer : inet_end_of(&sa);

	if (inet_end_is_link_local(&s->key.local) || inet_end_is_link_local(&peer))
		return "has a link-local address";
	if (inet_end_is_multicast(&s->key.local) || inet_end_is_multicast(&peer) ||
	    (s->key.protocol == IPPROTO_UDP && has_joined_group(c, s->pid, fd)))
		return "uses multicast";
	for (size_t i = 0; i < ARRAY_LEN(fixed_options); i++)
		if (inet_option_get(fd, fixed_options[i].level, fixed_options[i].name) > 0)
			return fixed_options[i].what;
	if (inet_has_own_filter(fd))
		return "has a packet filter";
	return has_upper_layer(fd) ? "uses the kernel's TLS or another upper layer" : NULL;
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

	if (inet_sockets_has(&c->sockets, other->inode))
		return;
	for (size_t i = 0; i < c->sockets.nr; i++) {
		const struct inet_socket *s = &c->sockets.v[i];

		if ((s->state == TCP_LISTEN || s->key.protocol == IPPROTO_UDP) &&
		    inet_key_overlaps(&s->key, &other->key))
			refuse(c, s, "shares its port with a process that stays");
	}
}

static int check_ports(struct checker *c, pid_t pid)
{
	_cleanup_close_ int ns = netns_of(pid), diag = inet_diag_open(ns);
	int r = inet_diag_each(diag, IPPROTO_TCP, INET_STATE(TCP_LISTEN), check_other, c);

	return r ? r : inet_diag_each(diag, IPPROTO_UDP, INET_STATES_ALL, check_other, c);
}

int plan_inet_check(const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons)
{
	_cleanup_free_ struct checker *c = calloc(1, sizeof(*c));
	int r = c ? inet_sockets_list(&c->sockets, tree->procs[0].pid) : -ENOMEM;

	if (!c)
		return r;
	c->reasons = reasons;
	if (!r)
		r = inet_sockets_each(&c->sockets, check_socket, c);
	/* While the tree is stopped, sockets of ours hold its ports too. */
	if (!r && c->sockets.nr && !conf->tracer)
		r = check_ports(c, tree->procs[0].pid);
	inet_sockets_release(&c->sockets);
	return r;
}
