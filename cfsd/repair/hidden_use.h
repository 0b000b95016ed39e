/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds the bytes of hidden inodes (fs/snapshot/saved_blocks.h) that snapshots read. A hidden inode
 * records no holes, so its own keys do not show which bytes it must have.
 */
#ifndef CFS_CFSD_HIDDEN_USE_H
#define CFS_CFSD_HIDDEN_USE_H

#include "fs/kv/view.h"

/* Sorted by inode and offset. The ranges may touch or overlap. Free `v`. */
struct hidden_use {
	struct used_range {
		uint64_t ino, off, end;
	} *v;
	size_t nr;
};

/* USE is empty at first. What a snapshot cannot reach because of a bad key counts as unused. */
int hidden_use_find(const struct fs_view *view, struct hidden_use *use);
/* The index of the first range of INO, or else that of a later inode, or use->nr. */
size_t hidden_use_first(const struct hidden_use *use, uint64_t ino);

#endif
