/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The primary's copy of the table of snapshots. */
#ifndef CFS_CFSD_SNAPSHOT_TABLE_IO_H
#define CFS_CFSD_SNAPSHOT_TABLE_IO_H

#include "cfsd/volume/volume.h"
#include "cluster/events/event.h"

/* When serving begins. */
int table_io_load(struct volume *v);
/* A copy to change; an empty table if there is none. */
void table_io_copy(const struct volume *v, struct snapshot_table *ret_table);
/* Commits T, together with what is in v->txn. 0, or as commit_txn(). */
int table_io_commit(struct volume *v, const struct snapshot_table *t);
/* Marks S as removed, and records an event unless REASON is NULL. The space is freed later. */
int table_io_remove(struct volume *v, const struct snapshot *s, const char *reason);
/* REASON may be NULL. */
void table_io_event(struct volume *v, enum event_kind kind, const char *name, const char *reason);

static inline struct snapshots table_io_snapshots(const struct volume *v)
{
	return (struct snapshots){ store_view(v->store), v->serving->snapshots.table };
}

#endif
