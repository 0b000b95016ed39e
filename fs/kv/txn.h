/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The result of an operation: a list of records. Each puts or deletes a key (batch_next() reads them), or changes a range of a
 * backing file (extent_next()). They hold values, never differences, and know no store: a server applies and replicates them as
 * one batch, and anybody else may keep them as his own state.
 *
 * A txn that could not take a record stays failed, so one look at txn_error() at the end is enough.
 */
#ifndef CFS_FS_TXN_H
#define CFS_FS_TXN_H

#include "fs/kv/batch.h"
#include "fs/kv/quota_charge.h"
#include "wire/codec.h"

enum extent_kind {
	EXTENT_WRITE = 1,
	EXTENT_TRUNCATE = 2,
	EXTENT_REMOVE = 3,
	EXTENT_PUNCH = 4,
	EXTENT_APPEND = 5,
	EXTENT_RESERVE = 6,
	EXTENT_COPY = 7,
};

struct txn {
	struct batch meta;
	struct quota_charges charges; /* not in the batch before quota_settle() */
	struct wire_writer extents; /* encoded: u8 kind, u64 ino, u64 off, u64 len, and more (txn.c) */
	struct wire_writer parts;   /* wire_object_part that follow the extents; not in the batch before map_translate() */
	uint32_t nr_made, nr_freed; /* inodes so far, because an operation cannot read its own counters */
};

void txn_init(struct txn *t);
void txn_release(struct txn *t);
/* Empty again, memory kept. */
void txn_clear(struct txn *t);
/* 0, or why something could not be added. */
int txn_error(const struct txn *t);
bool txn_is_empty(const struct txn *t);
int txn_write(struct txn *t, uint64_t ino, uint64_t off, const void *buf, size_t len);
/* Where nothing can be seen before the batch is applied: at or beyond the inode's size, or in a file not in use yet. */
int txn_append(struct txn *t, uint64_t ino, uint64_t off, const void *buf, size_t len);
int txn_truncate(struct txn *t, uint64_t ino, uint64_t size);
int txn_punch(struct txn *t, uint64_t ino, uint64_t off, uint64_t len);
/* Room for what will be written there: what is there stays. */
int txn_reserve(struct txn *t, uint64_t ino, uint64_t off, uint64_t len);
int txn_remove(struct txn *t, uint64_t ino);
/* The REMOVE that begins at AT of the encoded extents becomes a TRUNCATE. */
void txn_remove_to_truncate(struct txn *t, size_t at, uint64_t size);
/* What backing file FROM has there, below its inode's size, also becomes contents of INO: as it is when the record is applied. Within
   one file the two ranges are apart. */
int txn_copy(struct txn *t, uint64_t ino, uint64_t off, uint64_t from, uint64_t from_off, uint64_t len);

enum { EXTENT_HEADER = 25, EXTENT_SOURCE = 16 };

struct extent {
	enum extent_kind kind;
	uint64_t ino, off, len;
	const void *bytes;	 /* WRITE, APPEND; borrowed */
	uint64_t from, from_off; /* COPY */
};

/* Any but a COPY. */
int txn_add_extent(struct txn *t, const struct extent *e);
/* The last extent, a WRITE or APPEND that begins at AT of the encoded ones, gets more bytes. */
int txn_extend(struct txn *t, size_t at, const void *buf, size_t len);
/* Makes the write that begins at AT of the encoded EXTENTS reach to END of them. */
void extent_set_end(uint8_t *extents, size_t at, size_t end);

/* Steps through encoded extents from *pos (0 at first): 1 an extent, 0 end, -EBADMSG torn. */
int extent_next(const void *buf, size_t len, size_t *pos, struct extent *ret_extent);

#endif
