/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Unix sockets as the kernel lists them: see sock_diag(7). */
#ifndef CFS_MIGRATE_UNIX_DIAG_H
#define CFS_MIGRATE_UNIX_DIAG_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct held;
struct tree;

struct unix_sock {
	uint32_t ino;
	uint32_t peer; /* 0: there is none, it is closed, or it is not accepted yet */
	uint32_t waiting; /* a listener's connections to accept; a stream's bytes to read */
	uint32_t backlog; /* of a listener: the limit of `waiting` */
	uint8_t type;
	bool listens, connected, named;
	bool shut_down; /* in both directions, as after the peer was closed */
};

/* Starts zeroed. */
struct unix_socks {
	struct unix_sock *v;
	size_t nr;
};

/* Reads those of the network namespaces of PID and of the caller. 0 or -errno. */
int unix_socks_read(struct unix_socks *u, pid_t pid);
/* NULL: there is none. */
const struct unix_sock *unix_socks_find(const struct unix_socks *u, uint64_t ino);
void unix_socks_release(struct unix_socks *u);

/* One socket of the caller's network namespace. 0, -ENOENT if it is closed, or -errno. */
int unix_sock_read(uint64_t ino, struct unix_sock *ret_sock);
/* The O_PATH descriptor of a socket's file, or -errno. Needs root's rights. */
int unix_sock_open_file(int sock);

/* A socket that others can connect or send to. */
struct unix_server {
	uint64_t ino;
	char name[112]; /* as it was bound; an abstract one begins with '@' */
};

/* Takes a line of /proc/net/unix. False: it is about another socket. */
bool unix_server_parse(const char *line, struct unix_server *ret_server);
/* Sets `pid` and `fd`. False: no process of TREE has that socket. */
bool unix_server_find(const struct unix_server *server, const struct tree *tree,
		      struct held *ret_fd);

#endif
