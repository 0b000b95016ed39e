/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/forward/shadow.h"

#include <errno.h>
#include <sys/fsuid.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "migrate/inet/inet_datagram.h"
#include "migrate/inet/inet_lock.h"
#include "migrate/inet/inet_sockets.h"

static int socket_of(uid_t uid, int family, int type)
{
	uid_t own = (uid_t)setfsuid(uid);
	int fd = socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), error = errno;

	setfsuid(own);
	return fd < 0 ? -error : fd;
}

int shadow_adopt_udp(int fd)
{
	int r = inet_datagram_want_destination(fd, true);

	inet_option_set(fd, IPPROTO_IPV6, IPV6_RECVERR, 1);
	return r < 0 ? r : inet_option_set(fd, IPPROTO_IP, IP_RECVERR, 1);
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

int shadow_open(const struct inet_key *key, enum shadow_kind kind, uid_t uid)
{
	bool is_tcp = key->protocol == IPPROTO_TCP;
	int family = inet_end_family(&key->local), r;
	_cleanup_close_ int fd = socket_of(uid, family, is_tcp ? SOCK_STREAM : SOCK_DGRAM);
	union inet_sockaddr sa;

	if (fd < 0)
		return fd;
	r = is_tcp ? prepare_tcp(fd, kind) : shadow_adopt_udp(fd);
	if (!r && !is_tcp) /* The job's kernel has checked this option. */
		r = inet_option_set(fd, SOL_SOCKET, SO_BROADCAST, 1);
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
