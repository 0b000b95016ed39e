/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A shadow is a gateway's socket that stands for a socket of the job. It keeps the port taken, and
 * keeps the node's kernel from answering with a reset. A TCP shadow drops all packets, which the
 * tap reads instead. A UDP shadow receives and sends the job's datagrams.
 *
 * The functions return a descriptor or -errno, unless they say otherwise.
 */
#ifndef CFS_MIGRATE_SHADOW_H
#define CFS_MIGRATE_SHADOW_H

#include <sys/types.h>

#include "migrate/net/inet_wire.h"

enum shadow_kind {
	SHADOW_FREE_PORT, /* only if no socket uses the port, not even in TIME_WAIT */
	SHADOW_PORT, /* as a server would get it */
	SHADOW_TAKEN_PORT, /* beside the job's own sockets; those of UDP need SO_REUSEADDR */
	SHADOW_CONNECTION, /* TCP: -EADDRNOTAVAIL while the job's own socket exists */
};

/* The firewall and other sockets take a socket for that of the user and group that made it. */
struct socket_owner {
	uid_t uid;
	gid_t gid;
};

/* This thread makes its sockets as OWNER from here on. Returns the owner that it had before. */
struct socket_owner socket_owner_set(struct socket_owner owner);

int shadow_open(const struct inet_key *key, enum shadow_kind kind, struct socket_owner owner);
/* Prepares a UDP socket of the job for use as a shadow. 0 or -errno. */
int shadow_adopt_udp(int fd);
/* Lets CRIU, which is root, bind the same port; or gives the shadow back to UID. 0 or -errno. */
int shadow_share(int fd, bool share, uid_t uid);

#endif
