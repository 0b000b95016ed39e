/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Copy, sync, then change. An overwrite can reach the disk before a record that precedes it, so the
 * old blocks must be durable in their shadow first.
 *
 * Until that sync has ended, the saved blocks are *pending*, and a key `p` lists them. After a
 * power loss their row may have survived without their bytes.
 */
#ifndef CFS_FS_SNAPSHOT_OVERWRITE_H
#define CFS_FS_SNAPSHOT_OVERWRITE_H

#include "fs/snapshot/saved_blocks.h"

enum { SAVE_BLOCKS_MAX = 1024, SEQUENTIAL_FILES = 16 };

/* The primary's state, which begins as zeros. */
struct block_saver {
	struct shadow_place end; /* where the next block goes */
	struct shadow_place durable; /* those from here on are pending */
	struct {
		uint64_t ino, end; /* the last save ended at this block */
	} sequential[SEQUENTIAL_FILES];
};

/* What a waiting request remembers, so that a large truncation goes on where it was. */
struct save_progress {
	uint32_t snapshot;
	uint64_t ino, first, end; /* these blocks need no more saving, */
	struct shadow_place awaited; /* once all before this is durable */
};

/* The blocks that a change has to wait for. Release it with unsaved_release(). */
struct unsaved {
	struct unsaved_row {
		uint64_t ino, size, bits; /* the file's size in the snapshot */
		uint32_t index;
	} *rows;
	size_t nr_rows, nr_blocks;
	bool has_pending; /* some are saved, but not durable yet */
	struct save_progress progress; /* when these rows are saved */
};

void unsaved_release(struct unsaved *u);

static inline bool saver_has_pending(const struct block_saver *s)
{
	return shadow_place_is_before(s->durable, s->end);
}

/*
 * Finds up to about SAVE_BLOCKS_MAX blocks that EXTENTS destroy and the newest snapshot needs. With
 * SAVES_AHEAD, also those that a sequential writer will destroy next.
 */
int overwrite_find(const struct snapshots *all, const struct block_saver *saver, bool saves_ahead,
		   struct wire_blob extents, const struct save_progress *progress,
		   struct unsaved *ret_unsaved);
/*
 * Copies them into a shadow. TXN gets position POS; if it is not committed, SAVER must be restored.
 * -EBUSY: the shadow is full, and the next one has to wait for a sync. -EIO: a block is unreadable.
 * With GIVES_UP, the snapshot gets EIO for such a block instead.
 */
int overwrite_save(const struct snapshots *all, struct block_saver *saver, const struct unsaved *u,
		   bool gives_up, struct wire_logpos pos, struct txn *txn);
/* The blocks of END's shadow from FIRST up to END are durable on all in-sync replicas. */
int overwrite_confirm(const struct fs_view *live, struct shadow_place first,
		      struct shadow_place end, struct txn *txn);
/*
 * Settles one run of blocks that an earlier primary has left pending. 1; 0: there is none.
 * -EAGAIN, unless it GIVES_UP: neither the file nor the shadow has them, which a repair may change.
 */
int overwrite_recover(const struct snapshots *all, bool gives_up, struct wire_logpos pos,
		      struct txn *txn);

#endif
