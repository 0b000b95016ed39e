/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The TCP and UDP sockets of a process tree. The list holds no descriptors: a tree may have more
 * sockets than we may open, and the plan would take ours for those of a process that stays.
 */
#ifndef CFS_MIGRATE_INET_SOCKETS_H
#define CFS_MIGRATE_INET_SOCKETS_H

#include <netinet/tcp.h>
#include <sys/types.h>

#include "migrate/net/inet_wire.h"

struct inet_socket {
	pid_t pid, nspid; /* one of the processes that have it open */
	int fd;
	uint32_t inode, uid;
	struct inet_key key;
	uint8_t state; /* TCP_*; of UDP: TCP_CLOSE */
	bool reuses_address; /* SO_REUSEADDR, which repair mode changes */
	bool is_mptcp; /* a listener, whose key says TCP */
};

/* Starts zeroed. Sorted by inode. */
struct inet_sockets {
	struct inet_socket *v;
	size_t nr;
	bool lacks_some; /* the tree has TCP or UDP sockets that this list leaves out */
};

/* Is FD a TCP or UDP socket with a port? This fills key and state also if it has no port. */
bool inet_socket_read(int fd, struct inet_socket *socket);
/* A descriptor of our own, or -errno; -EBADF if the process has closed the socket. */
int inet_socket_open(const struct inet_socket *socket);

typedef int (*inet_socket_fn)(void *ctx, struct inet_socket *socket);

/* Calls FN, until it fails, with pid, fd and inode of each socket of any kind in the tree of ROOT.
 */
int inet_sockets_walk(pid_t root, inet_socket_fn fn, void *ctx);
/* Replaces SOCKETS with those of ROOT and its descendants that have a port. 0 or -errno. */
int inet_sockets_list(struct inet_sockets *sockets, pid_t root);
/* The same for those that have no port yet. */
int inet_sockets_list_unbound(struct inet_sockets *sockets, pid_t root);
void inet_sockets_release(struct inet_sockets *sockets);
#define _cleanup_inet_sockets_ __attribute__((cleanup(inet_sockets_release)))
/* NULL if there is none. */
const struct inet_socket *inet_sockets_find(const struct inet_sockets *sockets, uint32_t inode);
/* Calls FN with a descriptor of each that is still open. Returns the first error, after all. */
int inet_sockets_each(const struct inet_sockets *sockets,
		      int (*fn)(void *ctx, const struct inet_socket *socket, int fd), void *ctx);

/* An option of type int: its value or -errno, and 0 or -errno. */
int inet_option_get(int fd, int level, int name);
int inet_option_set(int fd, int level, int name, int value);

#endif
