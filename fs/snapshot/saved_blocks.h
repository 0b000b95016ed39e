/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Old blocks of files. They are appended to a *shadow*, a hidden inode with a backing file, so
 * checksums, resync and scrub treat them as any data. A *row* says where the saved blocks of 256
 * KiB of a file are. It is a version (versions.h) of a key `b` that never exists itself.
 */
#ifndef CFS_FS_SNAPSHOT_SAVED_BLOCKS_H
#define CFS_FS_SNAPSHOT_SAVED_BLOCKS_H

#include "fs/inode/blocks.h"
#include "fs/snapshot/versions.h"

enum { ROW_BLOCKS = 64 };

/* A shadow's number is this plus the lsn that made it. No mount can name it. */
#define SHADOW_FIRST ((uint64_t)1 << 62)

struct shadow_place {
	uint64_t shadow; /* 0: the block could not be read when it was saved */
	uint32_t block;
};

static inline bool shadow_place_is_before(struct shadow_place a, struct shadow_place b)
{
	return a.shadow != b.shadow ? a.shadow < b.shadow : a.block < b.block;
}

struct block_row {
	uint64_t saved; /* a bit for each block */
	struct shadow_place places[ROW_BLOCKS];
};

/* The bits of the blocks of row INDEX from block FIRST of the file up to END. */
uint64_t row_bits(uint32_t index, uint64_t first, uint64_t end);
/* How many blocks from AT on are saved, and follow each other in their shadow. */
unsigned row_run(const struct block_row *row, unsigned at);

struct meta_key row_key(uint64_t ino, uint32_t index);
uint32_t row_index(const struct meta_key *key);
/* Adds the blocks that ROW lacks. */
int row_decode(const void *val, size_t len, struct block_row *row);
/* The row with exactly this tag; it may be empty. */
int row_load(const struct fs_view *live, const struct meta_key *key, uint32_t tag,
	     struct block_row *ret_row);
/* Where snapshot ID reads the blocks that have changed since. */
int row_resolve(const struct snapshots *all, const struct meta_key *key, uint32_t id,
		struct block_row *ret_row);
/* An empty one is deleted. */
int row_put(struct batch *b, const struct meta_key *key, uint32_t tag, const struct block_row *row);

/* A shadow's `rdev` counts the blocks that rows use. The others are punched. */
struct inode hidden_inode(uint64_t ino, uint64_t size, struct wire_logpos pos);
int hidden_inode_remove(struct txn *txn, uint64_t ino);

/* The shadows of which one transaction frees blocks. All zero at first. */
struct shadow_frees {
	struct inode *shadows;
	size_t nr;
};

/* Frees the blocks of ROW under BITS, and takes them out of it. */
int shadow_free(const struct fs_view *live, struct shadow_frees *f, struct block_row *row,
		uint64_t bits, struct txn *txn);
/* Saves those shadows, or removes them if they are empty, and releases F. */
int shadow_frees_end(struct shadow_frees *f, struct wire_logpos pos, struct txn *txn);

#endif
