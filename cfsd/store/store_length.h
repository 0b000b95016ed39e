/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How long each backing file must be at least, so that one that is gone or cut short gives an
 * error and no zeros. The inode cannot tell: holes, zeros that a resync left out and writes lost
 * with the power all make a good backing file shorter than its inode. So each copy notes the
 * lengths for itself, in the batch of the record that writes.
 *
 * A write behind the end of a shortened file would make the lost bytes a hole. They are noted as
 * missing before, and give EIO until they are written again, cut off, or fetched from another
 * replica (heal.h). Damage never fails a record.
 *
 * Store's thread only, unless said. docs/design/disk.md has the keys.
 */
#ifndef CFS_CFSD_STORE_LENGTH_H
#define CFS_CFSD_STORE_LENGTH_H

#include <uthash.h>

#include "cfsd/store/store_trim.h"

/* The attempts to fetch something from other replicas. */
struct heal_attempts {
	uint64_t first_ms, failed_ms, next_ms;
	bool is_lost; /* every other replica lacked it in the last attempt */
	bool are_all_asked; /* every other replica has answered in that attempt */
};

/* The bytes that a backing file has lost: one range, which may include some that it still has. */
struct missing {
	uint64_t ino, off, end;
	bool is_saved; /* in a key; a loss that a read meets is at first only in memory */
	struct heal_attempts attempts;
	UT_hash_handle hh;
};

/* Missing bytes that are being fetched. */
struct watch {
	uint64_t ino, off, end;
	bool is_outdated; /* a record has changed some of them, or the file has lost more */
};

struct dirty;

struct lengths {
	struct meta *meta;
	struct data *data;
	const struct trims *trims;
	struct dirty *dirty;
	struct missing *missing; /* by inode */
	struct watch watch;
	uint64_t refused; /* the last inode for which lengths_check() said -EIO */
	_Atomic uint64_t synced; /* the data of all records up to this lsn is durable */
	uint64_t next_adopted; /* inode; 0: all files have their length noted */
};

/* The store is at LSN. */
int lengths_load(struct lengths *l, uint64_t lsn);
void lengths_release(struct lengths *l);

/* After the cuts have noted record LSN, before its extents are applied: adds to B what changes. */
int lengths_note(struct lengths *l, const void *extents, size_t len, uint64_t lsn, struct batch *b);
/* Before the extents of the last record, LSN, are applied again. */
int lengths_note_redo(struct lengths *l, const void *extents, size_t len, uint64_t lsn);
/* Before logged extents are replayed, which would make a shortened file long again. Needs dirty.h.
 */
int lengths_note_replay(struct lengths *l, const void *extents, size_t len);
/* Any thread: the data of all records up to LSN is durable. */
int lengths_note_synced(struct lengths *l, uint64_t lsn);
/* After writes were lost: a file that was not synced since it grew may be shorter. HAS_MARKS:
 * dirty.h tells by how much. */
int lengths_recover(struct lengths *l, bool has_marks);
/* Notes the lengths of some files that an older version wrote. Takes a few milliseconds. */
int lengths_adopt(struct lengths *l, uint64_t lsn);

/* -EIO: bytes from OFF up to END are gone. */
int lengths_check(struct lengths *l, uint64_t ino, uint64_t off, uint64_t end);
/* The same question, which notes nothing. */
bool lengths_lacks(const struct lengths *l, uint64_t ino, uint64_t off, uint64_t end);
/* If not, a read that gives all its bytes needs no check. */
bool lengths_has_missing(const struct lengths *l, uint64_t ino);

/* ---- for healing, which writes below the store ---- */

struct missing *lengths_find_missing(const struct lengths *l, uint64_t ino);
/* Each file with missing bytes in turn; NULL if there is none. */
struct missing *lengths_next_missing(struct lengths *l);
/* Notes durably what the backing file lacks, so that it can be written to. */
int lengths_save_missing(struct lengths *l, uint64_t ino);
/* The bytes before END are durably back. WRITTEN: where their write ended; 0: there was none. */
int lengths_note_healed(struct lengths *l, uint64_t ino, uint64_t end, uint64_t written);

/* ---- for a resync, which writes below the store ---- */

/* Adds to B that INO has a new, durable backing file of LENGTH bytes; 0: none. */
int lengths_replace(const struct lengths *l, uint64_t ino, uint64_t length, struct batch *b);
/* Adds to B, after that, that the new file lacks OFF..END. */
int lengths_put_missing(uint64_t ino, uint64_t off, uint64_t end, struct batch *b);
/* Any thread. -ENODATA: the backing file is too short. */
int lengths_verify(const struct lengths *l, uint64_t ino);
/* As iter_next(), but jumps over these keys, which may be millions. May replace *IT. */
int lengths_iter_next(struct meta *m, struct meta_iter **it, struct batch_item *ret_item);

#endif
