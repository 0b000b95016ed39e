/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/inet_sockets.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/proc.h"
#include "migrate/process/held.h"
#include "migrate/process/tree.h"

int inet_option_get(int fd, int level, int name)
{
	socklen_t len = sizeof(int);
	int value = 0;

	return getsockopt(fd, level, name, &value, &len) ? -errno : value;
}

int inet_option_set(int fd, int level, int name, int value)
{
	return setsockopt(fd, level, name, &value, sizeof(value)) ? -errno : 0;
}

bool inet_socket_read(int fd, struct inet_socket *socket)
{
	const int own_protocol = inet_option_get(fd, SOL_SOCKET, SO_PROTOCOL);
	const bool is_mptcp = own_protocol == IPPROTO_MPTCP &&
			      inet_option_get(fd, SOL_SOCKET, SO_ACCEPTCONN) > 0;
	const int protocol = is_mptcp ? IPPROTO_TCP : own_protocol;
	struct inet_key key = { .protocol = (uint8_t)protocol };
	union inet_sockaddr sa = { 0 };
	socklen_t len = sizeof(sa), state_len = 1;
	uint8_t state = TCP_CLOSE;

	if ((protocol != IPPROTO_TCP && protocol != IPPROTO_UDP) ||
	    getsockname(fd, &sa.any, &len) ||
	    (sa.any.sa_family != AF_INET && sa.any.sa_family != AF_INET6) ||
	    inet_option_get(fd, SOL_SOCKET, SO_TYPE) == SOCK_RAW)
		return false;
	key.local = inet_end_of(&sa);
	key.is_dual = inet_end_family(&key.local) == AF_INET6 && inet_end_is_wildcard(&key.local) &&
		      !inet_option_get(fd, IPPROTO_IPV6, IPV6_V6ONLY);
	/* The state is the first byte of TCP_INFO. getpeername(2) fails during a handshake. */
	if (protocol == IPPROTO_TCP && !getsockopt(fd, IPPROTO_TCP, TCP_INFO, &state, &state_len) &&
	    state != TCP_CLOSE && !getsockopt(fd, SOL_SOCKET, SO_PEERNAME, &sa, &len))
		key.peer = inet_end_of(&sa);
	socket->key = key;
	socket->state = is_mptcp ? TCP_LISTEN : state;
	socket->is_mptcp = is_mptcp;
	return key.local.port;
}

int inet_socket_open(const struct inet_socket *socket)
{
	_cleanup_close_ int fd = held_dup(&(struct held){ .pid = socket->pid, .fd = socket->fd });
	struct stat st;

	if (fd < 0)
		return fd == -ESRCH ? -EBADF : fd;
	/* The number may be a file's by now, whose server this process must not wait for. */
	if (inet_option_get(fd, SOL_SOCKET, SO_TYPE) < 0 || fstat(fd, &st) ||
	    st.st_ino != socket->inode)
		return -EBADF;
	return TAKE_FD(fd);
}

struct listing {
	struct inet_sockets *sockets;
	bool with_port;
};

static int add(void *ctx, struct inet_socket *socket)
{
	const struct listing *listing = ctx;
	struct inet_sockets *sockets = listing->sockets;
	_cleanup_close_ int fd = inet_socket_open(socket);
	struct stat st;

	if (fd < 0)
		return fd == -EBADF ? 0 : fd;
	if (inet_socket_read(fd, socket) != listing->with_port) {
		sockets->lacks_some |= socket->key.protocol != 0;
		return 0;
	}
	if (!socket->key.protocol || fstat(fd, &st))
		return 0;
	socket->uid = st.st_uid;
	socket->reuses_address = inet_option_get(fd, SOL_SOCKET, SO_REUSEADDR) > 0;
	return ARRAY_ADD(sockets->v, sockets->nr, *socket);
}

static int walk_process(const struct tree_proc *proc, inet_socket_fn fn, void *ctx)
{
	static const char prefix[] = "socket:[";
	_cleanup_dir_ DIR *d = opendir(PROC_PATH("%d/fd", proc->pid));
	int r;

	if (!d)
		return errno == ENOENT || errno == ESRCH ? 0 : -errno;
	DIR_FOREACH(d, e) {
		struct inet_socket socket = { .pid = proc->pid, .nspid = proc->nspid };
		char link[32] = "";

		if (readlinkat(dirfd(d), e->d_name, link, sizeof(link) - 1) < 0 ||
		    strncmp(link, prefix, strlen(prefix)) != 0)
			continue;
		socket.fd = (int)strtol(e->d_name, NULL, 10);
		socket.inode = (uint32_t)strtoul(link + strlen(prefix), NULL, 10);
		r = fn(ctx, &socket);
		if (r)
			return r;
	}
	return 0;
}

int inet_sockets_walk(pid_t root, inet_socket_fn fn, void *ctx)
{
	_cleanup_tree_ struct tree tree = { 0 };
	int r = tree_read(&tree, root);

	for (size_t i = 0; !r && i < tree.nr; i++)
		r = walk_process(&tree.procs[i], fn, ctx);
	return r;
}

static int by_inode(const void *a, const void *b)
{
	const struct inet_socket *x = a, *y = b;

	return (x->inode > y->inode) - (x->inode < y->inode);
}

static int list(struct inet_sockets *sockets, pid_t root, bool with_port)
{
	size_t nr = 0;
	int r;

	inet_sockets_release(sockets);
	r = inet_sockets_walk(root, add, &(struct listing){ sockets, with_port });
	if (sockets->nr)
		qsort(sockets->v, sockets->nr, sizeof(*sockets->v), by_inode);
	for (size_t i = 0; i < sockets->nr; i++)
		if (!nr || sockets->v[nr - 1].inode != sockets->v[i].inode)
			sockets->v[nr++] = sockets->v[i];
	sockets->nr = nr;
	return r;
}

int inet_sockets_list(struct inet_sockets *sockets, pid_t root)
{
	return list(sockets, root, true);
}

int inet_sockets_list_unbound(struct inet_sockets *sockets, pid_t root)
{
	return list(sockets, root, false);
}

void inet_sockets_release(struct inet_sockets *sockets)
{
	free(sockets->v);
	*sockets = (struct inet_sockets){ 0 };
}

const struct inet_socket *inet_sockets_find(const struct inet_sockets *sockets, uint32_t inode)
{
	const struct inet_socket wanted = { .inode = inode };

	return sockets->nr ? bsearch(&wanted, sockets->v, sockets->nr, sizeof(wanted), by_inode) :
			     NULL;
}

int inet_sockets_each(const struct inet_sockets *sockets,
		      int (*fn)(void *ctx, const struct inet_socket *socket, int fd), void *ctx)
{
	int first = 0;

	for (size_t i = 0; i < sockets->nr; i++) {
		_cleanup_close_ int fd = inet_socket_open(&sockets->v[i]);
		int r = fd == -EBADF ? 0 : fd < 0 ? fd : fn(ctx, &sockets->v[i], fd);

		first = first ? first : r;
	}
	return first;
}
