/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sockets: which can move at all, and where the other end of a pair is. */
#include <errno.h>
#include <linux/netlink.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "migrate/net/inet_sockets.h"
#include "migrate/plan/plan.h"

/* The protocol of a socket that is not AF_UNIX, named as its file in /proc/net is. */
static const char *socket_protocol(int fd)
{
	int family = inet_option_get(fd, SOL_SOCKET, SO_DOMAIN);
	bool six = family == AF_INET6;

	if (family != AF_INET && !six)
		return family == AF_NETLINK ? "netlink" : family == AF_PACKET ? "packet" : "other";
	if (inet_option_get(fd, SOL_SOCKET, SO_TYPE) == SOCK_RAW)
		return six ? "raw6" : "raw";
	switch (inet_option_get(fd, SOL_SOCKET, SO_PROTOCOL)) {
	case IPPROTO_TCP: return six ? "tcp6" : "tcp";
	case IPPROTO_UDP: return six ? "udp6" : "udp";
	case IPPROTO_MPTCP: return "mptcp";
	case IPPROTO_SCTP: return "sctp";
	case IPPROTO_ICMP: return "icmp";
	case IPPROTO_ICMPV6: return "icmp6";
	default: return "other";
	}
}

static bool is_unused_netlink(int fd)
{
	struct sockaddr_nl sa = { 0 };
	socklen_t len = sizeof(sa);

	return getsockname(fd, (struct sockaddr *)&sa, &len) == 0 && !sa.nl_pid && !sa.nl_groups;
}

/*
 * A netlink socket without an address is the same anywhere. Programs make them to ask for interfaces. But netlink goes by the rights of
 * who made the socket, and the copy is made by root. Raw and packet sockets hear their node's traffic without an address, and who may
 * make one for ICMP is each node's own affair (ping_group_range).
 */
static bool check_network(const struct held *h, struct reasons *reasons)
{
	_cleanup_close_ int fd = held_dup(h);
	const char *protocol = socket_protocol(fd);

	if (!strcmp(protocol, "netlink") && h->uid == 0 && is_unused_netlink(fd))
		return true;
	if (!strncmp(protocol, "tcp", 3) || !strncmp(protocol, "udp", 3))
		return true; /* plan_inet.c looks at it */
	if (!strcmp(protocol, "mptcp") && inet_option_get(fd, SOL_SOCKET, SO_ACCEPTCONN) > 0)
		return true; /* It moves as a TCP listener. */
	reasons_add(reasons, "socket fd %d of %d %s", h->fd, h->pid, protocol);
	return false;
}

/* After a move nothing would report its listen(2), so the clients at home would be refused. */
static bool may_listen_later(const struct unix_sock *sk, const struct held *h, const struct plan_devs *devs)
{
	const bool is_early = sk->named && sk->type != SOCK_DGRAM && !sk->listens && !sk->connected;
	_cleanup_close_ int sock = is_early ? held_dup(h) : -1, at = sock < 0 ? -1 : unix_sock_open_file(sock);
	struct held file;

	return at >= 0 && held_fd(getpid(), at, &file) && file.nlink && plan_stays_at_home(devs, &file);
}

/* True when it can move, as far as can be seen of it alone. */
static bool check_socket(const struct unix_sock *sk, const struct held *h, const struct plan_devs *devs, struct reasons *reasons)
{
	if (!sk)
		return check_network(h, reasons);
	if (may_listen_later(sk, h, devs)) {
		reasons_add(reasons, "ext-unix-socket fd %d of %d is bound to a local file but does not listen yet: try again when it does", h->fd, h->pid);
		return false;
	}
	if (!sk->named || sk->type != SOCK_DGRAM || sk->peer)
		return true;
	reasons_add(reasons, "ext-unix-socket fd %d of %d has a name that others may send datagrams to", h->fd, h->pid);
	return false;
}

/* A busy server closes connections all the time. */
static bool is_closed(const struct held *h)
{
	struct stat st;

	return stat(HELD_PATH(h), &st) || st.st_ino != h->ino;
}

/* One reason is enough for a socket: what has one is not looked for elsewhere. */
static int take_socket(struct objects *o, struct object *own, const struct unix_socks *u, const struct plan_devs *devs, struct reasons *reasons)
{
	const struct unix_sock *sk = unix_socks_find(u, own->h.ino);
	struct object *peer;

	if (own->is_relayed || (!sk && is_closed(&own->h)))
		return 0;
	if (!sk)
		strcpy(own->reason, "socket");
	if (!check_socket(sk, &own->h, devs, reasons)) {
		own->by = 0;
		return 0;
	}
	if (!sk || !sk->peer || objects_have_socket(o, sk->peer))
		return 0;
	own->by = 0;
	peer = objects_add(o, own->reason, BY_INODE, &own->h);
	if (!peer)
		return -ENOMEM;
	peer->is_peer = true;
	peer->h.ino = sk->peer;
	return 0;
}

int objects_check_sockets(struct objects *o, const struct plan_devs *devs, struct reasons *reasons)
{
	struct unix_socks u = { 0 };
	size_t nr = o->nr;
	int r = objects_read_sockets(o, &u);

	for (size_t i = 0; i < nr && !r; i++)
		if (held_is_socket(&o->v[i]->h))
			r = take_socket(o, o->v[i], &u, devs, reasons);
	unix_socks_release(&u);
	return r;
}
