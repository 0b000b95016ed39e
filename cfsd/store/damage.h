/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The blocks of one replica that have failed their checksums and wait for a repair
 * (cfsd/replica/repair.h). A chunk is stored once a record has changed its damage or a repair has
 * failed, so that a restart does not make the replica look healthy. Store's thread only.
 */
#ifndef CFS_CFSD_DAMAGE_H
#define CFS_CFSD_DAMAGE_H

#include "cfsd/store/checksum.h"
#include "cfsd/store/store.h"

struct damaged_chunk {
	struct chunk_id id;
	uint64_t blocks; /* a bit for each */
	uint64_t undecided; /* those of them that are only BLOCK_UNCERTAIN */
	uint64_t saved; /* those that its key lists */
	struct heal_attempts attempts;
	bool is_wait_logged;
	UT_hash_handle hh;
};

enum { WATCH_BLOCKS = 4 * CHUNK_BLOCKS };

/* Tells which blocks of a range were changed while other replicas were asked about them. */
struct block_watch {
	uint64_t ino, first; /* ino 0: nothing is watched */
	bool is_changed[WATCH_BLOCKS];
};

enum { WATCH_REPAIR, WATCH_SCRUB, NR_WATCHES };

/* What becomes of a block in the state BLOCK_UNCERTAIN. These numbers are stored. */
enum damage_doubt {
	DOUBT_NONE = 0, /* it is served: no other replica can have better bytes */
	DOUBT_OPEN = 1, /* it is undecided until the other replicas have been asked */
	DOUBT_OLD_SUMS = 2, /* it is served: its checksum may be older than synced bytes */
};

struct damage {
	struct meta *meta;
	enum damage_doubt doubt;
	bool is_doubt_new; /* the recovery that runs has found none */
	struct chunk_id undecided; /* the last in which such a block was met; ino 0: none */
	struct damaged_chunk *chunks; /* the one that has waited longest first */
	bool has_new_chunk; /* since the repair last looked */
	bool has_spoiled; /* a record has given a block CHECKSUM_BAD; the repair resets this */
	struct chunk_id refused; /* the last that has failed a read; ino 0: none */
	bool has_met_unchecked; /* a read has returned bytes that no checksum confirms */
	struct block_watch watches[NR_WATCHES];
	struct chunk_id uncertain; /* the last that was logged as such */
	/* Blocks that came from other replicas since this one was made. */
	uint64_t nr_repaired; /* damaged ones */
	uint64_t nr_unsynced; /* undecided ones, which need no fault of the disk */
};

int damage_load(struct damage *d, struct meta *m);
void damage_release(struct damage *d);

/*
 * Before store_recover(), which makes it durable. HAS_OLD_SUMS: the metadata was
 * repaired, or restored from a backup.
 */
int damage_begin_doubt(struct damage *d, struct meta *m, bool has_old_sums);
int damage_end_doubt(struct damage *d, struct meta *m);

/* Queues the block for a repair if it is bad or undecided. */
void damage_note(struct damage *d, uint64_t ino, uint64_t block, enum block_state state);
struct damaged_chunk *damage_find(const struct damage *d, struct chunk_id id);
/* Each chunk in turn; NULL if there is none. */
struct damaged_chunk *damage_next(struct damage *d);
/* These blocks of the chunk need no repair any more. Frees CHUNK with its last block. */
void damage_clear(struct damage *d, struct damaged_chunk *chunk, uint64_t blocks);
/* Stores the chunk's bad blocks. 1: that is new, and not durable yet. */
int damage_save(struct damage *d, struct damaged_chunk *chunk);
/* Without the undecided ones. */
uint64_t damage_nr_blocks(const struct damage *d);
int damage_count_repaired(struct damage *d, uint64_t nr_blocks);
/* These BLOCKS of the chunk have come from another replica. */
int damage_count_replaced(struct damage *d, const struct damaged_chunk *chunk, uint64_t blocks);

/* A chunk is due at once when a record, a resync or a scrub has touched it. OFF, END: bytes. */
void damage_retry(struct damage *d, uint64_t ino, uint64_t off, uint64_t end);
/* All are due when another replica can be asked. */
void damage_retry_all(struct damage *d);
/* A record changes the bytes from OFF up to END. */
void damage_note_change(struct damage *d, uint64_t ino, uint64_t off, uint64_t end);

#endif
