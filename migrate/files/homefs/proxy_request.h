/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How cfs-home asks cfs-migrated for a proxy: a socket on this node that leads to one at home
 * (docs/design/unix-sockets.md). Or for the reverse: a socket at home that leads to one that the
 * job binds. One request on each SOCK_SEQPACKET connection. Both cfs-home and cfs-unix outlive an
 * upgrade, so the layouts stay.
 */
#ifndef CFS_MIGRATE_PROXY_REQUEST_H
#define CFS_MIGRATE_PROXY_REQUEST_H

#include <limits.h>

#include "migrate/process/rights.h"

#define PROXY_SOCKET "proxies.sock" /* in the run directory */

/* The socket that a process of the job is binding. */
struct proxy_bind {
	int32_t pid, fd; /* pid 0: the job connects instead */
	uint64_t ino; /* with pid 0: of the socket that the job had at that name, if any */
	uint32_t mode; /* of its file */
	uint32_t is_alone; /* it gets a relay of its own */
};

struct proxy_request {
	int32_t job; /* the pid of its cfs-job */
	uint32_t home;
	uint32_t type; /* SOCK_STREAM or SOCK_SEQPACKET */
	struct rights user;
	char path[PATH_MAX]; /* at home */
	struct proxy_bind bind;
};

struct proxy_reply {
	int32_t status; /* 0, what connect(2) or bind(2) would give at home, or another -errno */
	char path[108];
};

#endif
