/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How cfs-home asks cfs-migrated for a proxy: a socket on this node that leads to one at home
 * (docs/design/unix-sockets.md). One request on each SOCK_SEQPACKET connection. Both cfs-home and
 * cfs-unix outlive an upgrade, so the layouts stay.
 */
#ifndef CFS_MIGRATE_PROXY_REQUEST_H
#define CFS_MIGRATE_PROXY_REQUEST_H

#include <limits.h>

#include "migrate/process/rights.h"

#define PROXY_SOCKET "proxies.sock" /* in the run directory */

struct proxy_request {
	int32_t job; /* the pid of its cfs-job */
	uint32_t home;
	uint32_t type; /* SOCK_STREAM or SOCK_SEQPACKET */
	struct rights user;
	char path[PATH_MAX]; /* at home */
};

struct proxy_reply {
	int32_t status; /* 0, what connect(2) would give at home, or another -errno */
	char path[108];
};

#endif
