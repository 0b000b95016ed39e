/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A reading is one run of an operation that changes nothing, on any thread, while the loop goes on applying records. It takes no
 * snapshot and no lock, so it may see half of a record. Instead it notes each inode of which it has read anything, and the loop
 * asks afterwards whether a record has touched one of them since it began. If none has, the result is what the operation would
 * give at that moment on the loop.
 *
 * All functions are the loop's, but for reading_run().
 */
#ifndef CFS_CFSD_READING_H
#define CFS_CFSD_READING_H

#include "cfsd/store/store.h"
#include "fs/ops/op.h"

/* ---- who reads ---- */

enum reading_cost {
	READING_CHEAP, /* keys from the cache, a few pages from memory: less than it costs the loop to wake a thread */
	READING_WORK,  /* keys from the store, or many pages: less than the caller would wait for a thread to wake */
	READING_DISK,  /* contents that are not in memory */
};

struct reading_load {
	unsigned readers; /* threads there may be */
	bool cramped;	  /* the machine has no processor to spare for them, so they only help by waiting for the disk */
	unsigned away;	  /* readings that they have */
	unsigned in_turn; /* readings that this turn of the loop has brought before */
};

/* With fewer processors readers took a fifth to a half off the look-ups in a second (tests/bench/results.md). */
enum { READING_PROCESSORS = 4 };
enum { READING_CROWD = 3, READING_AWAY_MAX = 128 };

/* The most that the loop does by itself. What costs more goes to a reader. */
enum reading_cost reading_limit(const struct reading_load *load);

/* ---- what the readings of one loop share: the cache of keys, and which inodes have changed when ---- */

struct reading_tables;

int reading_tables_new(size_t cache_bytes, struct reading_tables **ret_t);
/* No reading may run any more. NULL is fine. */
void reading_tables_free(struct reading_tables *t);
/* A new era, never 0: a span of time in which every change of the inodes of one store is noted. Nothing is known of it yet. */
uint64_t reading_tables_begin(struct reading_tables *t);
/* REC is applied to the store of ERA, just before or after this call. */
void reading_tables_note(struct reading_tables *t, uint64_t era, const struct record *rec);

/* ---- one reading ---- */

struct reading;

/*
 * FILE is the only inode whose contents it may read; 0: none. The store stays open until reading_run() has returned. NULL: there is
 * no memory, or a part of the file waits to be cut off, which only the loop knows how to read (store_trim.h).
 */
struct reading *reading_new(struct reading_tables *t, uint64_t era, struct store *s, uint64_t file);
/* Any thread. Fills REP and SCRATCH as op_execute() does. False: it would cost more than LIMIT, and may be run again with more. */
bool reading_run(struct reading *rd, enum reading_cost limit, enum msg_type type, const void *req, void *rep,
		 struct wire_writer *scratch);
/* Is the result what the operation would give now over VIEW, which is the store's in ERA? */
bool reading_holds(const struct reading *rd, uint64_t era, const struct fs_view *view);
/* Of one that holds: the keys that it has fetched go into the cache. Returns the operation's status. */
int reading_accept(struct reading *rd);
/* NULL is fine. */
void reading_free(struct reading *rd);

#endif
