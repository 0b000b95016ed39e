/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a primary knows of its snapshots. The code is in cfsd/snapshot/. */
#ifndef CFS_CFSD_SNAPSHOT_SERVICE_H
#define CFS_CFSD_SNAPSHOT_SERVICE_H

#include "fs/snapshot/overwrite.h"
#include "fs/snapshot/removal.h"

enum { SNAPSHOT_RETRY_MS = 500 };

struct rpc_conn;

/* The snapshot that is being taken. */
struct snapshot_creation {
	enum {
		CREATION_NONE,
		CREATION_RECALLING, /* mounts return their delegations, and get no new ones */
		CREATION_SYNCING,
	} phase;
	struct snapshot wanted;
	const struct rpc_conn *owner;
	uint64_t until_ms, recall_at_ms;
	int status; /* of the last one, which `wanted` still describes */
	uint64_t schedule_at_ms; /* after a failure, the schedule does not try again before */
	int schedule_status; /* of the last attempt at a scheduled snapshot */
	uint64_t due_since_ms; /* 0: no scheduled snapshot is due */
};

/* For the scheduled snapshot that a full disk removes (cfsd/snapshot/full_disk.h). */
struct space_search {
	unsigned nr_calls;
	bool is_freeing; /* some filesystem on that disk */
	uint32_t oldest_fs; /* 0: none has such a snapshot */
	uint64_t oldest_s;
	uint64_t next_ms; /* no search begins before */
};

/* What the table said before a restore began. It comes back if the restore changes no file. */
struct mode_before {
	bool is_valid; /* the restore has not sent a change yet */
	bool is_stored; /* the store still has this mode, so a new primary finds it */
	uint8_t mode;
	uint32_t base;
};

struct snapshot_service {
	struct snapshot_table *table; /* NULL: the key does not exist */
	bool is_recovered; /* what an earlier primary has left unfinished is settled */
	uint64_t repair_until_ms; /* that waits for a repair of blocks; 0: it does not */
	struct snapshot_creation creation;
	struct space_search search;
	struct mode_before before_restore;

	struct block_saver saver;
	struct shadow_place syncing_to; /* shadow 0: no sync is under way */
	bool has_failed_sync; /* so keys `p` remain, and the next primary must find their blocks */

	/* The record that removed a snapshot, until it is durable; 0: none. A power loss could
	 * bring that snapshot back, so nothing may overwrite its blocks. */
	uint64_t unsynced_removal_lsn;
	uint64_t syncing_removal_lsn; /* 0: no sync is under way */

	uint32_t removal_id; /* the snapshot that is being freed, */
	struct meta_key removal_after; /* and how far */
	uint64_t removal_lsn; /* of its last step */
	uint64_t removed_ms; /* when the last removal ended */
	uint64_t retry_at_ms; /* after an error of the background work */

	/* These are only compared. */
	const struct rpc_conn *restorer; /* it alone may change files */
	const struct rpc_conn *owners[SNAPSHOTS_MAX + 1]; /* of temporary snapshots, by slot */
	uint64_t unclaimed_until_ms; /* those without an owner are kept until then */
};

static inline bool snapshots_are_read_only(const struct snapshot_service *s)
{
	return s->table && s->table->mode != SNAPSHOT_WRITABLE;
}

/* May CONN change a file without a session? If so, the restore can no longer be cancelled. */
static inline bool snapshots_admit_restorer(struct snapshot_service *s, const struct rpc_conn *conn)
{
	if (!conn || conn != s->restorer || s->before_restore.is_stored)
		return false;
	s->before_restore = (struct mode_before){ 0 };
	return true;
}

static inline bool snapshots_bar_tenures(const struct snapshot_service *s)
{
	return s->creation.phase == CREATION_RECALLING || snapshots_are_read_only(s);
}

#endif
