/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Takes a snapshot. First the mounts return their delegations, so that every change passes the
 * primary and the snapshot is one moment for all nodes. Then one record adds the snapshot to the
 * table. It is ready when all replicas have synced everything.
 */
#ifndef CFS_CFSD_SNAPSHOT_CREATION_H
#define CFS_CFSD_SNAPSHOT_CREATION_H

#include "cfsd/volume/volume.h"

/*
 * WANTED has name, guid, flags and time. Errors are those of SNAPSHOT_CREATE. -EINPROGRESS: ask
 * again when WAIT_SNAPSHOT is retried. 0: it has begun, and its end retries that queue.
 */
int creation_begin(struct volume *v, const struct snapshot *wanted, const struct rpc_conn *owner);
/* A job of the pump. */
bool creation_step(struct volume *v);
/* Also follows the schedule. */
void creation_tick(struct volume *v);
/* The cause and the remedy for an error of SNAPSHOT_CREATE. */
const char *creation_failure_text(int status);

#endif
