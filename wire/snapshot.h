/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Values inside the messages of snapshots. Numbers are wire format. See docs/design/snapshots.md.
 */
#ifndef CFS_WIRE_SNAPSHOT_H
#define CFS_WIRE_SNAPSHOT_H

#include <stdbool.h>
#include <string.h>

#define SNAPSHOT_LEVEL 9u

/* The unlisted entry of each directory. */
#define SNAPSHOT_DIR_NAME ".snapshots"
/* With the name of a temporary snapshot behind it: the directory itself, as it is in that one. */
#define SNAPSHOT_TEMPORARY_DIR ".snapshot-"
#define SNAPSHOT_TEMPORARY_PREFIX "temporary-"

static inline bool snapshot_name_is_temporary(const char *name)
{
	return !strncmp(name, SNAPSHOT_TEMPORARY_PREFIX, strlen(SNAPSHOT_TEMPORARY_PREFIX));
}

/* A snapshot's flags, in SNAPSHOT_CREATE and in the stored table. */
enum {
	SNAPSHOT_SCHEDULED = 1 << 0,
	SNAPSHOT_HELD = 1 << 1,
	SNAPSHOT_TEMPORARY = 1 << 2, /* it ends with its command, and mounts do not show it */
	SNAPSHOT_IN_DOUBT = 1 << 3, /* a repair of the metadata may have lost a part of it */
};

/*
 * snapshot_control.action. The reply always has the table (fs/snapshot/table.h), and a change is
 * durable before it. -EPROTONOSUPPORT: the cluster is below SNAPSHOT_LEVEL. -ENOENT: no snapshot
 * has that name.
 */
enum snapshot_action {
	/*
	 * keep: nothing, or a node and the number of one of its disks. flags of the reply:
	 * SNAPSHOT_IS_FREEING, SNAPSHOT_IS_ELSEWHERE.
	 */
	SNAPSHOT_LIST = 0,
	/*
	 * Takes name, guid, time_s (0: now) and flags. It succeeds again for the same name and
	 * guid, so it may be repeated after a failover. -EEXIST: the name is taken. -EINVAL: it is
	 * not valid. -EMLINK: there are SNAPSHOTS_MAX. -ETIME: a mount does not send its changes.
	 * -EBUSY: the mode is SNAPSHOT_RESTORING, and another connection does that. -EAGAIN: the
	 * files of an older version are still being counted.
	 */
	SNAPSHOT_CREATE = 1,
	/* -EPERM: it is held. -EBUSY: it is the table's `base`. */
	SNAPSHOT_REMOVE = 2,
	SNAPSHOT_HOLD = 3,
	SNAPSHOT_RELEASE = 4,
	/* keep: a count for each enum snapshot_period. -ERANGE: too many in all. */
	SNAPSHOT_SCHEDULE = 5,
	/*
	 * Sets the mode SNAPSHOT_RESTORING, and `base` to the snapshot NAME, or to none if that is
	 * empty. Until it ends or the server changes, this connection may send changing operations
	 * with session 0. They are not repeated safely. flags of the reply: SNAPSHOT_WAS_AT_BASE,
	 * SNAPSHOT_WAS_WRITABLE. -EBUSY: another connection does so. If the connection ends before
	 * it has sent a change, the former mode comes back.
	 */
	SNAPSHOT_RESTORE_BEGIN = 6,
	/*
	 * Syncs everything. With a NAME the mode becomes
	 * SNAPSHOT_RECEIVED and `base` that snapshot, otherwise SNAPSHOT_WRITABLE. -ESTALE: this
	 * connection is not restoring.
	 */
	SNAPSHOT_RESTORE_END = 7,
	/* From SNAPSHOT_RECEIVED, or from a restore that was given up. -EBUSY: one is running. */
	SNAPSHOT_MAKE_WRITABLE = 8,
	/*
	 * Waits until the temporary snapshot NAME is ready, and keeps it while this connection
	 * lasts. Without a connection it is kept for 30 s, so that it can outlive a failover.
	 */
	SNAPSHOT_CLAIM = 9,
	/* A disk is full: the oldest scheduled snapshot goes, unless one is being freed. */
	SNAPSHOT_REMOVE_OLDEST = 10,
	/*
	 * Stores the mode SNAPSHOT_RESTORING after SNAPSHOT_WILL_CONFIRM. -ESTALE: this connection
	 * is not restoring. Version 0.3.0 answers -EINVAL, and has stored the mode at the
	 * beginning.
	 */
	SNAPSHOT_RESTORE_CONFIRM = 11,
};

/*
 * In the flags of SNAPSHOT_RESTORE_BEGIN: SNAPSHOT_RESTORE_CONFIRM will precede the first change.
 * Until then the mode is only in the primary's memory, so a failover cancels the restore too.
 */
enum { SNAPSHOT_WILL_CONFIRM = 1 << 0 };

/*
 * In the flags of a SNAPSHOT_CREATE of a temporary snapshot. The reply does not wait for the disks.
 * Any user can cause this one, so -EMLINK comes earlier.
 */
enum { SNAPSHOT_FOR_CHECKPOINT = 1 << 7 };

/* The mode was SNAPSHOT_RECEIVED with the same base, so the files equal that snapshot. */
enum { SNAPSHOT_WAS_AT_BASE = 1 << 0 };
/* The space of a removed snapshot is about to come back. */
enum { SNAPSHOT_IS_FREEING = 1 << 1 };
/* The filesystem has no replica on that disk. */
enum { SNAPSHOT_IS_ELSEWHERE = 1 << 2 };
/* The mode was SNAPSHOT_WRITABLE. Version 0.3.0 never sets this. */
enum { SNAPSHOT_WAS_WRITABLE = 1 << 3 };

/*
 * snapshot_query.what. Each request does a bounded amount of work. `cursor` is empty at first and
 * then that of the last reply, until that is empty. `items` is a batch of fs/kv/batch.h.
 */
enum snapshot_question {
	/*
	 * The keys that may differ between snapshot `id` and the later `until`, by inode. An inode
	 * that `id` lacks may be left out; a changed name leads to it. The values are empty,
	 * except:
	 * - E: le64 first. The blocks from there up to the key's end were a hole at some time.
	 * - b (fs/snapshot/saved_blocks.h): le64, a bit for each block that was overwritten or cut.
	 * Bytes beyond the size in `id`, and the first block, may differ without a key b.
	 */
	SNAPSHOT_CHANGES = 0,
	/*
	 * For each of `inodes` that snapshot `id` has, a key I with le64 parent. That of a
	 * directory is exact. That of a file is where it last got a name, or 0.
	 */
	SNAPSHOT_PARENTS = 1,
	/* The keys D of directory `dir` in snapshot `id` that lead to any of the sorted `inodes`.
	 */
	SNAPSHOT_NAMES = 2,
	/*
	 * `bytes`: what removing snapshot `id` would free, of the part that this request has seen.
	 * A row of a shared object gives the object's key `o` instead, with le64 the row's length,
	 * le64 the length of all rows of the object, and le64 its size.
	 */
	SNAPSHOT_SPACE = 3,
	/*
	 * A key I for each directory of snapshot `id` that had a tree quota and has been removed.
	 * The value is the quota's row, or empty if that was not recorded. Version 0.3.0 answers
	 * -EINVAL.
	 */
	SNAPSHOT_REMOVED_TREES = 4,
};

/* Bytes of a snapshot's file that a copy need not read. */
enum snapshot_range_kind {
	SNAPSHOT_SHARED = 1 << 0, /* They are in objects. */
	SNAPSHOT_BLANK = 1 << 1, /* They were reserved, and never written. */
};

enum { SNAPSHOT_QUERY_INODES_MAX = 4096 };

#endif
