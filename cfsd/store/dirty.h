/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Marks in the metadata that say where backing files may have unsynced writes, like md's
 * write-intent bitmap. After a power loss, a block outside them that fails its checksum is damaged,
 * and so is a file that has become shorter. See docs/design/checksums.md.
 *
 * A write beyond a file's size needs no sync for its mark: if the mark is lost, so is the size. An
 * overwrite can reach the disk although its record does not, so its mark is made durable first.
 *
 * The store's thread, unless said.
 */
#ifndef CFS_CFSD_DIRTY_H
#define CFS_CFSD_DIRTY_H

#include <pthread.h>

#include "cfsd/store/store_trim.h"

/* Overwrites in more files than this within one period get a single mark for all files, once their
   syncs have used up `sync_budget_ns`. */
enum { DIRTY_SYNCS_MAX = 16 };

enum dirty_state {
	DIRTY_OFF, /* no marks are made */
	DIRTY_STARTING, /* earlier writes lack theirs until a full sync */
	DIRTY_ON,
};

struct dirty {
	struct meta *meta;
	struct data *data;
	uint64_t period_ms; /* between two syncs in the background */
	uint64_t sync_budget_ns; /* for the syncs of marks in one period */

	pthread_mutex_t lock; /* guards all below */
	enum dirty_state state;
	bool covers_all; /* any block may have been overwritten */
	bool is_frozen; /* writes may be lost, so a sync proves nothing about them */
	struct dirty_file *files;
	uint64_t nr_records; /* that are completely applied */
	uint64_t nr_syncs; /* that have begun */
	uint64_t period_start, last_period_start; /* values of nr_records */
	unsigned nr_overwritten; /* files, in this period */
	unsigned nr_affordable; /* how many of them had their own sync before `covers_all` */
	uint64_t sync_ns; /* spent on these syncs, in this period; the store's thread alone */
};

void dirty_init(struct dirty *d, struct meta *meta, struct data *data);
void dirty_release(struct dirty *d);
/* The marks are frozen at first. */
int dirty_load(struct dirty *d);
/* Any thread. */
void dirty_freeze(struct dirty *d, bool is_frozen);
/* Once no version without marks can open the store. True: that is new, and needs a full sync. */
bool dirty_enable(struct dirty *d);

/* ---- records; B is the record's batch ---- */

/* Before the list of cuts hears of E, and before any of the record is applied. May sync. */
int dirty_note_extent(struct dirty *d, const struct trims *t, const struct extent *e,
		      struct batch *b);
/* The record makes the backing file longer than LENGTH. */
int dirty_note_growth(struct dirty *d, uint64_t ino, uint64_t length, struct batch *b);
void dirty_note_applied(struct dirty *d);

/* ---- syncs; any thread ---- */

/* Before and after a successful sync of INO (0: of all files). Overwritten files stay marked. */
uint64_t dirty_sync_begin(struct dirty *d, uint64_t ino);
int dirty_sync_end(struct dirty *d, uint64_t ino, uint64_t number);

struct dirty_moment {
	uint64_t nr_records;
	enum dirty_state state;
};

/* With IS_BACKGROUND, a moment of the last period, so that files in use keep their marks. */
struct dirty_moment dirty_moment(struct dirty *d, bool is_background);
/* Everything up to AT is durable, and has no note of store_rewrite.h any more. */
int dirty_clear(struct dirty *d, struct dirty_moment at);
/* The store's thread. 1: a sync in the background has marks to clear. */
int dirty_next_period(struct dirty *d);

/* ---- a recovery, which has the store for itself ---- */

/* The backing file had this many bytes on disk, or its recorded length if that is less. */
uint64_t dirty_durable_length(struct dirty *d, uint64_t ino);
/* FROM: the first byte that may have an unsynced write. A result other than 0 ends the walk. */
typedef int dirty_fn(void *ctx, uint64_t ino, uint64_t from);
/* Returns FN's last result, or 1 if any block may have an unsynced write. */
int dirty_walk(struct dirty *d, dirty_fn *fn, void *ctx);
/* Appends the marked files to the array *INODES. 1: any file may have an unsynced write. */
int dirty_list(struct dirty *d, uint64_t **inodes, size_t *nr);
/* Adds to B the end of all marks. They must be loaded again once it is applied. */
int dirty_forget(struct dirty *d, struct batch *b);

#endif
