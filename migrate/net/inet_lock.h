/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps a socket's state from changing during a move. The lock is a socket filter: it needs no
 * change to the node's firewall, and CRIU takes it along, so the copy starts locked too.
 */
#ifndef CFS_MIGRATE_INET_LOCK_H
#define CFS_MIGRATE_INET_LOCK_H

#include <linux/filter.h>
#include <stdbool.h>

enum inet_lock {
	INET_LOCK_NEW, /* drops only the packets that open a connection */
	INET_LOCK_ALL,
};

#define INET_LOCK_ALL_LEN 2
extern const struct sock_filter inet_lock_all[INET_LOCK_ALL_LEN];

/* These return 0 or -errno. Unlocking leaves a filter of the program's own alone. */
int inet_lock(int fd, enum inet_lock lock);
int inet_unlock(int fd);
bool inet_has_own_filter(int fd);

/* A connection in repair mode sends nothing when it is closed. 0 or -errno. */
int inet_repair_begin(int fd);
/* PROBE: the peer is asked to acknowledge what it has. Keeps SO_REUSEADDR as REUSE_ADDRESS. */
int inet_repair_end(int fd, bool probe, bool reuse_address);

#endif
