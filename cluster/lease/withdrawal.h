/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A node whose state directory hangs can neither store changes nor hand anything over, but its
 * cluster thread would keep its leases and the lead for ever. So it withdraws: it sends no
 * heartbeats, reports or Raft messages until the disk answers. To the others it is a node that was
 * cut off. Pure.
 */
#ifndef CFS_CLUSTER_WITHDRAWAL_H
#define CFS_CLUSTER_WITHDRAWAL_H

#include "cluster/config/config.h"

/* Longer than a primary waits for the sync of a backup, which costs less than a whole node. */
enum { WITHDRAWAL_AFTER_MS = 30000 };

/* HANG_MS: how long the disk of the node SELF has not answered. */
bool withdrawal_is_due(const struct config *c, uint32_t self, uint64_t hang_ms);

#endif
