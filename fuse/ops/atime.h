/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The option relatime. The kernel never sets the atime of a FUSE inode, so the mount does when it
 * sees a read. Each update is a replicated change that revokes other mounts' tokens, which is why
 * this is not the default. No reader waits for it.
 */
#ifndef CFS_FUSE_ATIME_H
#define CFS_FUSE_ATIME_H

#include "fuse/state/fstree.h"

/* INO is being read through a file with these flags of open(2). */
void atime_note_read(struct fstree *t, uint64_t ino, int open_flags);

#endif
