/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A snapshot as a view, so that the reading operations run on it unchanged. */
#ifndef CFS_FS_SNAPSHOT_VIEW_H
#define CFS_FS_SNAPSHOT_VIEW_H

#include "fs/snapshot/saved_blocks.h"

/* It has only the keys of inodes, and each scan ends with the letter and inode that it began at. */
struct snapshot_view {
	struct fs_view view;
	struct snapshots all;
	const struct snapshot *snapshot;
};

/* SV points into itself, so it must not be copied. */
void snapshot_view_init(struct snapshot_view *sv, struct snapshots all, const struct snapshot *s);

/* Has IN anything in a backing file? */
static inline bool snapshot_has_blocks(const struct inode *in)
{
	return S_ISREG(in->mode) && in->layout != INODE_INLINE && in->size;
}

/* The blocks of row INDEX that IN, as VIEW has it, keeps in its backing file. Holes are left out.
 */
int snapshot_data_bits(const struct fs_view *view, const struct inode *in, uint32_t index,
		       uint64_t *ret_bits);

#endif
