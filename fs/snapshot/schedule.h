/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When the schedule takes a snapshot, and which it keeps. Periods begin in UTC, and weeks on
 * Monday. For each kind of period it keeps the first snapshot of the latest periods that have one.
 * So neither a long outage nor a wrong clock removes more than one of a kind at a time.
 */
#ifndef CFS_FS_SNAPSHOT_SCHEDULE_H
#define CFS_FS_SNAPSHOT_SCHEDULE_H

#include "fs/snapshot/table.h"

/* In all. The rest is left for manual snapshots, and for the next scheduled one. */
enum { SNAPSHOT_KEEP_MAX = 120 };

bool snapshot_schedule_is_due(const struct snapshot_table *t, uint64_t now_s);
/* The snapshot to take at NOW_S, without its guid. It is named auto-YYYY-MM-DD-HHMM. */
struct snapshot snapshot_schedule_next(uint64_t now_s);
/* The oldest that the schedule no longer keeps, or NULL. Without a schedule all stay. */
struct snapshot *snapshot_schedule_expired(const struct snapshot_table *t);
/* The oldest that may go when the disk is full, or NULL. */
struct snapshot *snapshot_schedule_oldest(const struct snapshot_table *t);

#endif
