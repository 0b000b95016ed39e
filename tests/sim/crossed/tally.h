/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the workload has written and synced, and which nodes still have a good copy of it. Copies go
 * only by the faults that the simulator injects. If CFS itself deletes the last good copy, the
 * tally still counts it, and the loss is found.
 *
 * A set of nodes has the bit NODE_BIT(id) for each. A set of names has a bit for each slot.
 */
#ifndef CFS_TESTS_SIM_CROSSED_TALLY_H
#define CFS_TESTS_SIM_CROSSED_TALLY_H

#include "tests/sim/os/run.h"

#define NODE_BIT(id) (1U << (id))
#define SLOT_BIT(slot) (UINT64_C(1) << (slot))

/* A name is a slot in one of a few directories. A write fills whole pieces. */
enum { TALLY_DIRS = 4, DIR_SLOTS = 16, TALLY_SLOTS = TALLY_DIRS * DIR_SLOTS };
enum { PIECE_BYTES = 1024, BLOCK_PIECES = 4, FILE_BLOCKS = 8, TALLY_FILES_MAX = 256 };
enum { FILE_PIECES = FILE_BLOCKS * BLOCK_PIECES };

/* The copies of a file's name, or of one piece of its contents. */
struct copies {
	unsigned meta, data; /* the nodes with good keys for it, and with good bytes */
	uint64_t synced_us; /* when its last change was synced; UINT64_MAX: not yet */
};

struct piece {
	uint32_t written, synced; /* versions; 0 is a hole */
	bool was_moved; /* Its row may be lost, but that must not uncover the hole below. */
	bool may_be_hole; /* A loss may have cut it off before a write behind it. */
	struct copies copies;
};

struct tally_file {
	uint32_t id;
	uint64_t ino; /* 0: the call that creates it has not succeeded */
	uint64_t names; /* where it may be now */
	uint64_t former_names; /* where it may have been at any time */
	bool may_be_absent;
	bool is_marked; /* it was written since the last syncfs */
	struct copies copies;
	struct piece pieces[FILE_PIECES];
	unsigned damaged[FILE_BLOCKS]; /* the nodes on which each block was hit */
	bool was_in_lost_object[FILE_BLOCKS];
};

struct tally {
	struct run *run;
	struct tally_file files[TALLY_FILES_MAX];
	unsigned nr_files;
	unsigned first_members, members, in_sync;
	uint64_t joined_us[SIM_NODES + 1]; /* when each node last came into sync */
	unsigned bad_meta, bad_data; /* nodes whose faults can take later changes too */
	unsigned nr_marked; /* how often a file that may have a backing file became marked */
	bool lacks_marks; /* the cluster began below their level */
	bool has_hit_newcomer;
	bool has_lost_last_copy; /* of anything, at any time */
};

#define TALLY_EACH(t, f) \
	for (struct tally_file *f = (t)->files; f < (t)->files + (t)->nr_files; f++)

unsigned tally_set_of(const uint32_t *ids, size_t nr);
struct tally *tally_new(struct run *r);
/* Takes note of the newest configuration. */
void tally_follow(struct tally *t);

/* ---- changes: each is noted before its call, and confirmed after a successful fsync ---- */

struct tally_file *tally_create(struct tally *t, unsigned slot);
void tally_confirm_create(struct tally *t, struct tally_file *f);
/* Gives these pieces their next versions, and fills BUF with their bytes. */
void tally_write(struct tally *t, struct tally_file *f, unsigned first, unsigned count,
		 uint8_t *buf);
void tally_confirm_write(struct tally *t, struct tally_file *f, unsigned first, unsigned count);
/* The pieces go into an object or come back, so they depend on new keys. It needs no confirmation.
 */
void tally_move(struct tally *t, struct tally_file *f, unsigned first, unsigned count);
void tally_confirm_syncfs(struct tally *t);
void tally_unlink(struct tally *t, unsigned slot);
void tally_confirm_unlink(struct tally *t, unsigned slot);
void tally_rename(struct tally *t, unsigned from, unsigned to);
void tally_confirm_rename(struct tally *t, unsigned from, unsigned to);

/* ---- faults ---- */

enum harm { HARM_META = 1, HARM_DATA = 2 };

/* NODE may have lost whatever was not synced before SINCE_US, and whatever comes later. */
void tally_harm(struct tally *t, uint32_t node, unsigned harm, uint64_t since_us);
void tally_harm_block(struct tally *t, uint32_t node, struct tally_file *f, unsigned block);
/* An object without a good copy has these bytes, which say what piece they are. */
void tally_lose_object_piece(struct tally *t, const uint8_t *bytes);
/* NODE is out of sync and has lost its whole replica. */
void tally_wipe(struct tally *t, uint32_t node);

/* ---- questions ---- */

/* NULL: the workload has made no such file. */
struct tally_file *tally_find(struct tally *t, uint64_t ino);
/* After lost writes, may damage in F pass for an unsynced write (cfsd/store/dirty.h)? */
bool tally_may_be_marked(const struct tally *t, const struct tally_file *f);
/* The number of pieces up to the last that was written. */
unsigned tally_length(const struct tally_file *f);
/* The version that these bytes of a piece are, or -1 if nobody wrote them there. */
int64_t tally_version(const struct tally_file *f, unsigned piece, const uint8_t *bytes);

#endif
