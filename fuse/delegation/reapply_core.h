/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which request a mount sends next to repeat the changes that a fence has cut off, and what follows
 * from the answer. Pure core.
 *
 * R1 The changes are repeated one at a time, in their order. Each stage is stored in the change's
 *    journal entry before its request leaves, and that request always has the same `ident`. So the
 *    next daemon goes on where this one was killed.
 * R2 A change takes its place if its guard holds (fs/reapply/guard.h), unless its user has lost a
 *    lock, or its job its lease.
 * R3 Else a new name gets a suffix. Bytes and user attributes go into a new file beside theirs.
 * R4 What cannot be beside its place goes into a directory that only its user can enter, at the top
 *    of the filesystem.
 * R5 A change that brings no data is left out: a removal, or a new mode, owner or time. The other
 *    node's change came later.
 * R6 Once a change of an inode has missed its place, the inode's count of changes proves nothing,
 *    and R2 no longer holds for it.
 */
#ifndef CFS_FUSE_REAPPLY_CORE_H
#define CFS_FUSE_REAPPLY_CORE_H

#include "fuse/delegation/journal.h"

enum { REAPPLY_RETRY_MS = 200 };

/* These are stored in the entries. */
enum reapply_stage {
	REAPPLY_IN_PLACE = 0,
	REAPPLY_BESIDE = 1,
	REAPPLY_NOTE_NAME = 2,
	REAPPLY_MAKE_DIR = 3,
	REAPPLY_NOTE_DIR = 4,
	REAPPLY_IN_DIR = 5,
	REAPPLY_TO_FILE = 6,
	/* The outcomes. */
	REAPPLY_PLACED = 8,
	REAPPLY_MOOT = 9, /* What it was to remove has gone, or its file without a name. */
	REAPPLY_KEPT = 10,
	REAPPLY_LEFT_OUT = 11,
	REAPPLY_LOST = 12,
};

struct reapply_host {
	bool (*is_open)(void *ctx, uint64_t ino);
	/* A change of INO, or of its name ENTRY, ends as KEPT, LEFT_OUT or LOST, after STATUS. */
	void (*missed)(void *ctx, enum reapply_stage outcome, uint64_t ino, const char *entry,
		       int status);
	/* The conflict file or directory PATH is made. */
	void (*made)(void *ctx, const char *path);
};

/* The request borrows from the core until the next reapply_core_next(). */
struct reapply_step {
	enum msg_type type;
	union op_request req;
	uint64_t ident;
	uint64_t ship;
	unsigned index; /* of the change in that ship */
	enum reapply_stage stage;
};

struct reapply_core;

/* NODE and TENURE go into the names of conflict files. NULL: no memory. */
struct reapply_core *reapply_core_new(const struct reapply_host *host, void *ctx, const char *node,
				      uint64_t tenure);
void reapply_core_free(struct reapply_core *c);
/* Cargos come in their order, and stay until the core is freed. 0 or -ENOMEM. */
int reapply_core_add(struct reapply_core *c, struct cargo *cargo);
/* The same for a change without a cargo. Its bytes are needed only until it has its outcome. */
int reapply_core_add_item(struct reapply_core *c, const struct journal_item *item, uint64_t ship,
			  unsigned index);

/* False: all changes have their outcome. */
bool reapply_core_next(struct reapply_core *c, struct reapply_step *ret_step);
/* True: the same step is to be tried again after REAPPLY_RETRY_MS. */
bool reapply_core_answer(struct reapply_core *c, int status, const void *rep);
/* How many changes have ended so. */
size_t reapply_core_count(const struct reapply_core *c, enum reapply_stage outcome);

static inline bool reapply_is_over(const struct journal_entry *e)
{
	return e->stage >= REAPPLY_PLACED;
}

#endif
