/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Changes that a mount repeats, because a fence has ended its delegation before they were written
 * back. Each is an ordinary operation with a guard, which says what the mount saw when it first
 * made the change. So it cannot destroy what another node has done since. The mount puts a change
 * whose guard fails into a conflict file (fuse/delegation/reapply_core.h).
 */
#ifndef CFS_FS_REAPPLY_GUARD_H
#define CFS_FS_REAPPLY_GUARD_H

#include "fs/inode/inode.h"

/* A digest of the mode, the owner, the flags and the extended attributes. It is never 0. */
uint32_t reapply_rights(const struct inode *in);

/* Both return 0, or -ENOTUNIQ if the guard does not hold. */
/* The new inode and the subject. -EALREADY: the first exists; -ESTALE: the second has gone. */
int reapply_check_inodes(const struct fs_view *view, uint64_t session,
			 const struct wire_reapply_guard *g);
/* Does the name lead to EXPECTED? That is 0 for a free one. -ENOENT: it has gone.
 * -ESTALE: the directory of the free name has gone. */
int reapply_check_name(const struct fs_view *view, uint64_t dir, const char *name,
		       uint64_t expected);

#endif
