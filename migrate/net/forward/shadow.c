/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/shadow.h"

#include <errno.h>
#include <netinet/udp.h>
#include <sys/fsuid.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/net/inet_datagram.h"
#include "migrate/net/inet_lock.h"
#include "migrate/net/inet_sockets.h"

struct socket_owner socket_owner_set(struct socket_owner owner)
{
	return (struct socket_owner){ (uid_t)setfsuid(owner.uid), (gid_t)setfsgid(owner.gid) };
}

static int socket_of(struct socket_owner owner, int family, int type)
{
	const struct socket_owner own = socket_owner_set(owner);
	int fd = socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), error = errno;

	socket_owner_set(own);
	return fd < 0 ? -error : fd;
}

int shadow_adopt_udp(int fd)
{
	/* A socket of IPv4 lacks some of these. */
	static const struct {
		int level, name, value;
	} options[] = {
		{ IPPROTO_IP, IP_RECVERR, 1 },
		{ IPPROTO_IP, IP_RECVTOS, 1 },
		{ IPPROTO_IP, IP_RECVTTL, 1 },
		{ IPPROTO_IPV6, IPV6_RECVERR, 1 },
		{ IPPROTO_IPV6, IPV6_RECVTCLASS, 1 },
		{ IPPROTO_IPV6, IPV6_RECVHOPLIMIT, 1 },
		/* The job's kernel applies the job's own values of these, which may change. */
		{ SOL_SOCKET, SO_BROADCAST, 1 },
		{ IPPROTO_UDP, UDP_SEGMENT, 0 },
	};
	int r = inet_datagram_want_destination(fd, true);

	for (size_t i = 0; i < ARRAY_LEN(options); i++)
		inet_option_set(fd, options[i].level, options[i].name, options[i].value);
	return r < 0 ? r : 0;
}

static int prepare_tcp(int fd, enum shadow_kind kind)
{
	int r = inet_lock(fd, INET_LOCK_ALL);

	if (r || kind == SHADOW_FREE_PORT)
		return r;
	if (kind == SHADOW_PORT)
		return inet_option_set(fd, SOL_SOCKET, SO_REUSEADDR, 1);
	/* In repair mode bind(2) ignores other sockets, and connect(2) sends nothing. */
	r = inet_option_set(fd, IPPROTO_IP, IP_FREEBIND, 1);
	return r ? r : inet_repair_begin(fd);
}

int shadow_open(const struct inet_key *key, enum shadow_kind kind, struct socket_owner owner)
{
	bool is_tcp = key->protocol == IPPROTO_TCP;
	int family = inet_end_family(&key->local), r;
	_cleanup_close_ int fd = socket_of(owner, family, is_tcp ? SOCK_STREAM : SOCK_DGRAM);
	union inet_sockaddr sa;

	if (fd < 0)
		return fd;
	r = is_tcp ? prepare_tcp(fd, kind) : shadow_adopt_udp(fd);
	if (!r && !is_tcp)
		r = inet_option_set(fd, SOL_SOCKET, SO_REUSEADDR, kind == SHADOW_TAKEN_PORT);
	if (!r && family == AF_INET6)
		r = inet_option_set(fd, IPPROTO_IPV6, IPV6_V6ONLY, !key->is_dual);
	if (r)
		return r;
	if (bind(fd, &sa.any, inet_end_sockaddr(&key->local, family, &sa)))
		return -errno;
	if (kind == SHADOW_CONNECTION)
		r = connect(fd, &sa.any, inet_end_sockaddr(&key->peer, family, &sa));
	else if (is_tcp)
		r = listen(fd, 1);
	return r ? -errno : TAKE_FD(fd);
}

int shadow_share(int fd, bool share, uid_t uid)
{
	if (fchown(fd, share ? 0 : uid, (gid_t)-1))
		return -errno;
	return inet_option_set(fd, SOL_SOCKET, SO_REUSEPORT, share);
}
