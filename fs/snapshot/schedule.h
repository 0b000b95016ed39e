/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When the schedule takes a snapshot, and which it keeps. Periods begin in UTC, and weeks on
 * Monday. For each kind of period it keeps the first snapshot of the latest periods that have one.
 * So neither a long outage nor a wrong clock removes more than one of a kind at a time.
 */
#ifndef CFS_FS_SNAPSHOT_SCHEDULE_H
#define CFS_FS_SNAPSHOT_SCHEDULE_H

#include "fs/snapshot/table.h"

/* In all. The rest is left for manual and temporary snapshots. */
enum { SNAPSHOT_KEEP_MAX = 120 };

/* Some snapshots of a table, by their index in it. */
struct snapshot_set {
	bool has[SNAPSHOTS_MAX];
};

bool snapshot_schedule_is_due(const struct snapshot_table *t, uint64_t now_s);
/*
 * The snapshot to take at NOW_S, without its guid. It is named auto-YYYY-MM-DD-HHMM, with a suffix
 * such as ".2" if that name is taken.
 */
struct snapshot snapshot_schedule_next(const struct snapshot_table *t, uint64_t now_s);
/* The oldest that the schedule no longer keeps, or NULL. Without a schedule all stay. */
struct snapshot *snapshot_schedule_expired(const struct snapshot_table *t);
/* All that it no longer keeps once it has taken the snapshot that is due at NOW_S, if one is. */
struct snapshot_set snapshot_schedule_expiring(const struct snapshot_table *t, uint64_t now_s);
/*
 * The snapshot that makes way in a full table for the one that is due, or NULL. That is one which
 * would expire afterwards anyway. If there is none, and no temporary snapshot will free its slot,
 * the shortest period gives up its oldest.
 */
struct snapshot *snapshot_schedule_replaced(const struct snapshot_table *t, uint64_t now_s);
/* How many slots the schedule lacks beside the manual and held snapshots, and NR_MORE of those. */
size_t snapshot_schedule_shortfall(const struct snapshot_table *t, size_t nr_more);
/* The oldest that may go when the disk is full, or NULL. */
struct snapshot *snapshot_schedule_oldest(const struct snapshot_table *t);

#endif
