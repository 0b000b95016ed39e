/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Replies that change a file's size in the kernel even if it has learnt a newer one since. That to
 * any SETATTR sets the size, and those to WRITE, FALLOCATE and COPY_FILE_RANGE raise it. This
 * happens only when the calling thread runs again, so a newer size has to wait for that thread.
 * These calls hold the inode's lock, so only the latest reply matters.
 */
#ifndef CFS_FUSE_LATE_SIZE_H
#define CFS_FUSE_LATE_SIZE_H

#include "fuse/cache/vnode.h"

/* THREAD is about to get a reply that sets the size to SIZE, or one that raises it to END. */
void late_size_set(struct vnode *in, uint32_t thread, uint64_t size, uint64_t now_ms);
void late_size_raise(struct vnode *in, uint32_t thread, uint64_t end, uint64_t now_ms);
/* THREAD waits for another request, so it has taken its earlier replies. */
void late_size_heard(struct vnode *in, uint32_t thread);
/* Could the reply still replace SIZE? This does not look at the thread. */
bool late_size_may_undo(const struct vnode *in, uint64_t size, uint64_t now_ms);
/* Has the thread yet to take the reply? This may read /proc. */
bool late_size_is_pending(struct vnode *in, uint64_t now_ms);

#endif
