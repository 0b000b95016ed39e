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

/* Where some bytes of a snapshot's file are now. */
struct snapshot_run {
	enum { RUN_ZEROS, RUN_STORED, RUN_LOST } kind; /* An inline first block counts as zeros. */
	uint64_t ino, off; /* with RUN_STORED: in the live file, or in a shadow */
	uint64_t len;
};

/* The first run of the LEN bytes at OFF. IN is as SV has it. */
int snapshot_locate(const struct snapshot_view *sv, const struct inode *in, uint64_t off,
		    uint64_t len, struct snapshot_run *ret_run);

#endif
