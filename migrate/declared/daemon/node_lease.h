/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Starts and watches this node's cfs-lease (cluster/local/job_lease.h). */
#ifndef CFS_MIGRATE_DECLARED_DAEMON_NODE_LEASE_H
#define CFS_MIGRATE_DECLARED_DAEMON_NODE_LEASE_H

#include "migrate/guest/context.h"

enum { NODE_LEASE_LOOK_MS = 20 }; /* while one is wanted */

/* Starts zeroed but for `svc`. */
struct node_lease {
	struct service *svc;
	uint32_t epoch; /* 0: the node has no lease */
	int pidfd; /* of cfs-lease, if there is an epoch */
	uint64_t started_ms; /* the last cfs-lease; 0: none, or it has got a lease */
};

/* Makes `epoch` and `pidfd` true for this moment. */
void node_lease_update(struct node_lease *l);
/* Starts a cfs-lease, unless one was started a moment ago. */
void node_lease_acquire(struct node_lease *l);

#endif
