/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The reference: a filesystem as plain as it can be, with directories, hard links, contents and quota.
 *
 * A model never changes. A change makes a new one that shares the inodes it did not touch, so the model of every moment can be
 * kept, and two pointers tell whether an inode has changed. The memory goes with the seed's process.
 */
#ifndef CFS_TESTS_SIM_ORACLE_MODEL_H
#define CFS_TESTS_SIM_ORACLE_MODEL_H

#include "tests/sim/oracle/call.h"

enum { MODEL_ROOT = 1, QUOTA_USERS = 2, QUOTA_FIRST_USER = 1001 };

/* Programs run as these users only after the limits are set, and these stay as they are from then on. */
extern struct model_usage {
	unsigned blocks, inodes;
} model_limits[QUOTA_USERS];

struct model_inode {
	uint64_t ino;
	uint32_t uid;
	unsigned mode, nlink;
	bool is_dir;
	bool freed; /* the server has let go of it: nobody is charged for it any more */
	uint64_t parent, entries[NAMES_MAX];
	unsigned size;		    /* in cells */
	unsigned blocks;	    /* a bit for each page that is no hole */
	uint16_t cells[FILE_CELLS]; /* 0 beyond the size */
};

struct model {
	size_t nr;
	const struct model_inode *inodes[]; /* by rising number; also those without a name */
};

/* An empty root directory. */
const struct model *model_new(void);
/* NULL: there never was one, or it went with a loss of power. */
const struct model_inode *model_find(const struct model *m, uint64_t ino);
/* A copy to be changed, and in it a copy of an inode. */
struct model *model_copy(const struct model *m);
struct model_inode *model_edit(struct model *m, uint64_t ino);
/* A copy in which INO is IN; NULL: is not. */
const struct model *model_with(const struct model *m, uint64_t ino, const struct model_inode *in);
/* A copy in which nobody is charged for INO any more; M, if it has no such inode. */
const struct model *model_without_charge(const struct model *m, uint64_t ino);

/* No change touches more inodes. */
enum { MODEL_TOUCHED_MAX = 4 };
/* Nor does a record, which may free many. */
enum { MODEL_RECORD_MAX = 128 };
/* Those that are new or changed in AFTER, which one change or record has made of BEFORE. Returns how many. */
size_t model_touched(const struct model *before, const struct model *after, uint64_t *ret_inos, size_t max);

/* The model after the change C; MADE is the number for a new inode. NULL: C had to be refused. */
const struct model *model_apply(const struct model *m, const struct call *c, uint64_t made);
/* Would C, which changed nothing, get the answer that it got? */
bool model_fits(const struct model *m, const struct call *c);

#endif
