/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Access times, by the rule of relatime. The kernel never sets the atime of a FUSE inode, so the
 * mount does when it sees a read. It shows the new time at once, and stores it a moment later
 * together with others. No reader waits for that, and no other mount loses a token or a delegation.
 */
#ifndef CFS_FUSE_ATIME_H
#define CFS_FUSE_ATIME_H

#include "fuse/state/fstree.h"

/* INO is being read through a file with these flags of open(2). */
void atime_note_read(struct fstree *t, uint64_t ino, int open_flags);
/* The same for an open after which the kernel may read its pages without asking. */
void atime_note_open(struct fstree *t, uint64_t ino, int open_flags);
/* A file of INO is closed. */
void atime_note_close(struct fstree *t, uint64_t ino);
/* Sends all access times now, because the session is about to end. */
void atime_send_all(struct fstree *t);
/* The server has stored these access times. ACCESSES: packed `access`. */
void atime_learn(struct fstree *t, struct wire_blob accesses);

#endif
