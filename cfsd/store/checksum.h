/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A checksum for each block of a backing file, kept in rows of 64 among the metadata. A checksum
 * covers the block as a reader sees it: with zeros behind the end of the file and in pending cuts
 * (store_trim.h). Each replica keeps its own rows. See docs/design/checksums.md.
 */
#ifndef CFS_CFSD_CHECKSUM_H
#define CFS_CFSD_CHECKSUM_H

#include "cfsd/store/store_length.h"
#include "fs/inode/blocks.h"

enum { CHUNK_BLOCKS = 64, CHUNK_SIZE = CHUNK_BLOCKS * BLOCK_SIZE };

/* No block has one of these checksums. */
enum {
	CHECKSUM_NONE = 0, /* a hole, or data from a version without checksums */
	CHECKSUM_BAD = 1, /* the block was damaged and has been changed since */
	CHECKSUM_UNCERTAIN = 2, /* after lost writes, no replica had bytes that matched */
};

static inline bool checksum_is_real(uint64_t sum)
{
	return sum > CHECKSUM_UNCERTAIN;
}

struct checksum_row {
	uint64_t ino, chunk;
	uint64_t unconfirmed; /* a bit for each block whose checksum predates a loss of writes */
	uint64_t damaged; /* a bit for each block whose mismatch no lost write can excuse */
	uint64_t sums[CHUNK_BLOCKS];
};

struct flip_search;

/* Without `trims`, `lengths` and `flips`, any thread may use a copy of this to read. */
struct checksums {
	struct meta *meta;
	struct data *data;
	const struct trims *trims;
	const struct lengths *lengths;
	struct flip_search *flips;
	uint32_t generation; /* counts the losses of writes; rows of an earlier one are unconfirmed
			      */
	bool is_nonblocking; /* a read that would wait for the disk gives -EAGAIN */
	/* Bytes that were just read from a file that has not changed. They are not read again.
	 */
	struct loaded_bytes {
		uint64_t ino, off, len;
		const uint8_t *at;
	} loaded;
};

/* From best to worst. */
enum block_state {
	BLOCK_GOOD, /* matches its checksum */
	BLOCK_EMPTY, /* zeros without a checksum */
	BLOCK_UNCHECKED, /* other bytes without a checksum */
	BLOCK_UNCERTAIN, /* differs from an unconfirmed checksum: a lost write, or damage */
	BLOCK_CUT, /* differs because the backing file has lost some of it (store_length.h) */
	BLOCK_BAD,
};

struct block_check {
	enum block_state state;
	bool is_unconfirmed; /* with BLOCK_UNCHECKED: it has CHECKSUM_UNCERTAIN */
	uint64_t sum; /* of the bytes that were read */
};

uint64_t checksum_of(const void *block);

int checksums_load(struct checksums *c);
/* Writes may have been lost, so all rows become unconfirmed. Adds that to B. */
int checksums_doubt(struct checksums *c, struct batch *b);
/* The same for INO from byte FROM on, at once. 1: that takes more than *ROWS_LEFT rows. */
int checksums_doubt_file(const struct checksums *c, uint64_t ino, uint64_t from, size_t *rows_left);
/*
 * Synced writes to unknown blocks may be lost. So the next recovery must keep all rows confirmed,
 * and any block that fails its checksum is damaged. Durable.
 */
int checksums_forbid_doubt(struct meta *m);
int checksums_is_doubt_forbidden(struct meta *m);
/* After a recovery or a salvage. */
int checksums_allow_doubt(struct meta *m);

/* A row that does not exist is empty, and so is *RET_ROW after an error. */
int checksum_row_load(const struct checksums *c, uint64_t ino, uint64_t chunk,
		      struct checksum_row *ret_row);
int checksum_row_save(const struct checksums *c, const struct checksum_row *row, struct batch *b);
void checksum_row_set(struct checksum_row *row, size_t index, uint64_t sum);

/* The checksums of NR blocks from block FIRST on; CHECKSUM_NONE for those that are unconfirmed. */
int checksums_get(const struct checksums *c, uint64_t ino, uint64_t first, size_t nr,
		  uint64_t *ret_sums);
/* The same, whether they are confirmed or not. */
int checksums_get_stored(const struct checksums *c, uint64_t ino, uint64_t first, size_t nr,
			 uint64_t *ret_sums);
/* Where the first row from byte OFF on begins, which may be before OFF; UINT64_MAX: there is none.
 */
int checksums_next_row(struct meta *m, uint64_t ino, uint64_t off, uint64_t *ret_off);
/* Stores them, outside any record. */
int checksums_put(const struct checksums *c, uint64_t ino, uint64_t first, size_t nr,
		  const uint64_t *sums);
/* Records that these BLOCKS of a chunk are damaged. 1: that is new, and not durable yet. */
int checksums_mark_damaged(const struct checksums *c, uint64_t ino, uint64_t chunk,
			   uint64_t blocks);
/* Adds to B the deletion of the rows that lie wholly between the offsets OFF and END. */
int checksums_delete(struct meta *m, uint64_t ino, uint64_t off, uint64_t end, struct batch *b);
/* Deletes some of those rows. 1: there are more. Any thread. */
int checksums_delete_some(struct meta *m, uint64_t ino, uint64_t off, uint64_t end);
/* One step of removing a backing file and its rows. 1: call it again. Any thread. */
int checksums_remove_file_some(struct meta *m, struct data *d, uint64_t ino,
			       struct file_removal *place);

/* Compares the block at byte OFF of the file, which BYTES holds, with its checksum in ROW. */
struct block_check checksum_check(const struct checksums *c, const struct checksum_row *row,
				  uint64_t off, const void *bytes);
/* The same, but an uncertain block with one wrong bit is corrected, in BYTES and on the disk. */
struct block_check checksum_check_or_correct(const struct checksums *c,
					     const struct checksum_row *row, uint64_t off,
					     void *bytes);
/* Reads NR whole blocks, unchecked. Returns how many bytes the file has; the rest is zeros. */
ssize_t checksums_read_raw(const struct checksums *c, uint64_t ino, uint64_t first, size_t nr,
			   void *buf);
/* The same, and checks each. */
ssize_t checksums_read_blocks(const struct checksums *c, uint64_t ino, uint64_t first, size_t nr,
			      void *buf, struct block_check *ret_checks);

/* Is called for each block that is worse than BLOCK_EMPTY. */
typedef void checksum_found_fn(void *ctx, uint64_t ino, uint64_t block, enum block_state state);
/* As data's read(), for any range. The caller decides what a block's state means. */
ssize_t checksums_read(const struct checksums *c, uint64_t ino, void *buf, size_t len, uint64_t off,
		       checksum_found_fn *found, void *ctx);

#endif
