/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Blocks that travel between replicas with their checksums, for a resync or a repair. The receiver
 * says which checksums it has, and the sender leaves those blocks out. The receiver stores the
 * sender's checksums, so damaged or unchecked bytes never get a good one on the way.
 * Store's thread only, unless said.
 */
#ifndef CFS_CFSD_BLOCK_TRANSFER_H
#define CFS_CFSD_BLOCK_TRANSFER_H

#include "cfsd/store/checksum.h"
#include "cfsd/store/store.h"

enum {
	TRANSFER_DAMAGED_SUMS_LEVEL = 9,
	TRANSFER_BAD_BYTES_LEVEL = 11,
	TRANSFER_BLOCKS_MAX = 4096, /* in one request */
	TRANSFER_READ_MAX = 256, /* the answer ends before it would need to read more */
};

/* These numbers are part of the protocol. */
enum transfer_kind {
	TRANSFER_SAME = 0, /* the receiver has this checksum */
	TRANSFER_ZEROS = 1,
	TRANSFER_DATA = 2,
	TRANSFER_DAMAGED = 3, /* the sender has no good bytes either */
};

/* Borrowed. For each block a kind and a le64 checksum; for each TRANSFER_DATA, 4096 bytes. */
struct transfer {
	uint64_t ino, first;
	struct wire_blob kinds, sums, data;
	/* A damaged block travels with its checksum, by which a good copy can be recognized later.
	 */
	bool has_damaged_sums;
	/* A block with CHECKSUM_BAD travels as data. It may be right, if its repair was cut short.
	 */
	bool has_bad_bytes;
};

/* What the receiver has of a file. */
enum transfer_base {
	TRANSFER_BASE_NONE,
	TRANSFER_BASE_OTHER,
	TRANSFER_BASE_SAME_STAMP, /* its checksums are of the sender's version; its bytes may not be
				   */
};

/* The checksums of the receiver's blocks. */
struct known_sums {
	uint64_t first, end;
	struct wire_writer sums; /* le64 each; ends early where the backing file does */
};

/* Is there a backing file that has all its bytes, and so can be brought up to date? */
bool transfer_can_update(struct store *s, uint64_t ino);
/*
 * Fills K with some blocks from block FIRST on. A block without a confirmed checksum is read and
 * hashed. For a worker, while the file has no pending cuts and nothing writes to it.
 */
int transfer_list_known(struct store *s, uint64_t ino, uint64_t first, struct known_sums *k);
/* The rest of K from block FIRST on, for the request. False: K ends before that block. */
bool transfer_get_known(const struct known_sums *k, uint64_t first, uint32_t *ret_nr,
			struct wire_blob *ret_known);
/*
 * Fills T, whose inode and first block are set, with at least one of NR blocks; its blobs point
 * into OUT. A damaged block is queued for a repair and noted as refused (damage.h). A block that
 * matches an unconfirmed checksum confirms it.
 */
int transfer_build(struct store *s, size_t nr, struct wire_blob known, struct wire_writer *out,
		   struct transfer *t);
/*
 * The same for a replica that is out of sync: all NR blocks as they are. WITH_SUMS, those that
 * match their checksums get them, and the others that are not known to be damaged get
 * CHECKSUM_UNCERTAIN.
 */
int transfer_build_unchecked(struct store *s, size_t nr, bool with_sums, struct wire_writer *out,
			     struct transfer *t);
/* Does T have the right lengths, at most NR blocks, and data that matches its checksums? */
bool transfer_is_valid(const struct transfer *t, size_t nr);

uint64_t transfer_sum(const struct transfer *t, size_t index);

/* Is called for the bytes that transfer_install() has written. */
typedef int transfer_written_fn(void *ctx, uint64_t off, const void *bytes, size_t len);
/*
 * Makes the blocks and their checksums those of T, in a file of SIZE bytes. A damaged block does
 * not replace one that BASE shows to be right.
 */
int transfer_install(struct store *s, const struct transfer *t, uint64_t size,
		     enum transfer_base base, transfer_written_fn *written, void *ctx);
/* For a repair: replaces one block, of which the file has LEN bytes. */
int transfer_replace_block(struct store *s, uint64_t ino, uint64_t block, const void *bytes,
			   size_t len, uint64_t sum);
/* Gives a damaged block other bytes, which count as an unsynced write: it becomes undecided. */
int transfer_doubt_block(struct store *s, uint64_t ino, uint64_t block, const void *bytes,
			 size_t len);
/* Empties the file from block FIRST up to byte END, which may be UINT64_MAX. */
int transfer_erase(struct store *s, uint64_t ino, uint64_t first, uint64_t end);
/* Cuts the file off at SIZE, after its last block has come. *RET_LENGTH: of the backing file. */
int transfer_end_file(struct store *s, uint64_t ino, uint64_t size, uint64_t *ret_length);

#endif
