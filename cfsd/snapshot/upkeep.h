/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The primary's background work for snapshots: recovery, expiry and freeing. */
#ifndef CFS_CFSD_SNAPSHOT_UPKEEP_H
#define CFS_CFSD_SNAPSHOT_UPKEEP_H

#include "cfsd/volume/volume.h"

/* A job of the pump, which comes before any request. */
bool snapshot_recover_step(struct volume *v);
/* A job of the pump, which comes after the requests so that one sync serves them all. */
bool snapshot_step(struct volume *v);
void snapshot_tick(struct volume *v);
bool snapshot_needs_tick(const struct volume *v);
void snapshot_conn_down(struct volume *v, const struct rpc_conn *conn);
/*
 * Why a scheduled snapshot is due and could not be taken, as a static clause with cause and remedy.
 * NULL if the schedule works, if there is none, or if this node is not the primary.
 */
const char *snapshot_schedule_problem(const struct volume *v);

#endif
