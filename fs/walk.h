/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What is to be done to many inodes while they are in use: a little at a time, each part a record. So whoever serves next goes on
 * where this one stopped, and nothing is done twice.
 *
 * - Inodes of a version without quotas are counted (key S count: how far that is). Each has a bit that says it was.
 * - What is in a directory gets the number of its tree (keys W, tree.h).
 */
#ifndef CFS_FS_WALK_H
#define CFS_FS_WALK_H

#include "fs/op.h"

/* Adds the next part to TXN: 1. 0: there is nothing to do. -errno. */
int walk_step(struct op_env *env, struct txn *txn);

/* For those who wait, or wonder why a sum is small. */
struct walk_progress {
	uint64_t counted, of; /* inode numbers; 0, 0: all are */
	bool trees;	      /* one begins, or ends */
};
int walk_progress(const struct fs_view *view, struct walk_progress *ret_progress);

#endif
