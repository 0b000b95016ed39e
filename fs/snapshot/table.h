/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The snapshots of a filesystem and their settings: the replicated key `S snapshots`. */
#ifndef CFS_FS_SNAPSHOT_TABLE_H
#define CFS_FS_SNAPSHOT_TABLE_H

#include "fs/kv/txn.h"
#include "fs/kv/view.h"
#include "wire/snapshot.h"

enum { SNAPSHOTS_MAX = 127, SNAPSHOT_NAME_MAX = 63 };

/* The numbers of these enums are stored. */
enum snapshot_state {
	SNAPSHOT_SYNCING = 0, /* not yet durable; a new primary removes it */
	SNAPSHOT_READY = 1,
	SNAPSHOT_REMOVED = 2, /* older snapshots may still read its versions */
};

enum snapshot_mode {
	SNAPSHOT_WRITABLE = 0,
	SNAPSHOT_RESTORING = 1, /* a receive or rollback has begun; mounts get EROFS */
	SNAPSHOT_RECEIVED = 2, /* the files equal the snapshot `base`; mounts get EROFS */
};

static inline const char *snapshot_mode_name(uint64_t mode)
{
	if (mode == SNAPSHOT_WRITABLE)
		return "writable";
	return mode == SNAPSHOT_RECEIVED ? "received" : "restoring";
}

enum snapshot_period {
	SNAPSHOT_MINUTELY,
	SNAPSHOT_HOURLY,
	SNAPSHOT_DAILY,
	SNAPSHOT_WEEKLY,
	SNAPSHOT_MONTHLY,
	SNAPSHOT_PERIODS,
};

struct snapshot {
	uint32_t id; /* rises with each snapshot */
	uint8_t state, flags;
	uint8_t slot; /* 1 to SNAPSHOTS_MAX, for st_ino */
	uint64_t guid; /* the same in every cluster that has received it */
	uint64_t time_s;
	uint64_t next_ino; /* it has no inode from this one on */
	char name[SNAPSHOT_NAME_MAX + 1];
};

/* Do users see it? */
static inline bool snapshot_is_listed(const struct snapshot *s)
{
	return s->state == SNAPSHOT_READY && !(s->flags & SNAPSHOT_TEMPORARY);
}

struct snapshot_table {
	uint32_t last_id; /* 0: there has never been a snapshot */
	uint8_t last_slot, mode;
	uint32_t base; /* a snapshot's id, or 0; only outside SNAPSHOT_WRITABLE */
	uint32_t keep[SNAPSHOT_PERIODS]; /* the schedule */
	uint64_t scheduled_s; /* when the schedule last took one */
	size_t nr;
	struct snapshot all[SNAPSHOTS_MAX]; /* by id */
};

#define KEY_SNAPSHOTS KEY_SYSTEM("snapshots")

int snapshot_table_encode(const struct snapshot_table *t, struct wire_writer *w);
/* -EBADMSG, or -EPROTONOSUPPORT if a newer version wrote it. */
int snapshot_table_decode(struct wire_blob bytes, struct snapshot_table *ret_table);
/* -ENOENT: there is none. */
int snapshot_table_load(const struct fs_view *view, struct snapshot_table *ret_table);
int snapshot_table_put(const struct snapshot_table *t, struct batch *b);
/* After a repair of the metadata, which cannot tell that a version is missing: SNAPSHOT_IN_DOUBT.
 */
int snapshot_table_doubt(const struct fs_view *view, struct txn *txn);
bool snapshot_table_has_any(const struct fs_view *view);

/* Letters, digits and ".:@_+-", beginning with neither a dot nor a dash. */
bool snapshot_name_is_valid(const char *name);

/* These take NULL for T, and return NULL if there is none. The first two skip removed ones. */
struct snapshot *snapshot_by_name(const struct snapshot_table *t, const char *name);
/* The latest with an id below ID. */
struct snapshot *snapshot_before(const struct snapshot_table *t, uint32_t id);
struct snapshot *snapshot_by_id(const struct snapshot_table *t, uint32_t id);
struct snapshot *snapshot_first_removed(const struct snapshot_table *t);

static inline struct snapshot *snapshot_newest(const struct snapshot_table *t)
{
	return snapshot_before(t, UINT32_MAX);
}

/* Gives S its id and slot, and appends it. The table is not full. */
void snapshot_table_add(struct snapshot_table *t, struct snapshot s);
void snapshot_table_delete(struct snapshot_table *t, uint32_t id);

#endif
