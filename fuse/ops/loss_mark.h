/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes the kernel report a loss as it does for a local disk: syncfs(2) fails once on every
 * descriptor that is open by then, or else on the next one. The kernel records such an error only
 * when a write-back fails. So a child stores into a mapping of a file that has no name, and the
 * daemon fails that WRITE.
 */
#ifndef CFS_FUSE_LOSS_MARK_H
#define CFS_FUSE_LOSS_MARK_H

#include "fuse/state/mount.h"

/* That file. No view has the number 0 (fuse/snapshot/views.h). */
#define LOSS_MARK_INO (MOUNT_PROC_INO | 1)

struct loss_mark;

/* Marks each loss of M, whose number is DEV. *IS_DUE outlives the daemon. NULL: out of memory. */
struct loss_mark *loss_mark_new(struct mount *m, dev_t dev, bool *is_due);
/* NULL is fine. No DONE is called any more. */
void loss_mark_free(struct loss_mark *lm);
/* Calls DONE when the losses so far are marked, perhaps at once. One caller waits at a time. */
void loss_mark_await(struct loss_mark *lm, void (*done)(void *ctx), void *ctx);
/* The latest mark is missing, because the mount was read-only or not at its directory. */
bool loss_mark_has_failed(const struct loss_mark *lm);

/* The child: `mount.fuse.cfs --mark-loss DEV DIR`. Returns its exit status. */
int loss_mark_main(const char *dev, const char *dir);

void loss_mark_op_lookup(fuse_req_t req, fuse_ino_t ino, const char *name);
void loss_mark_op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void loss_mark_op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void loss_mark_op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		       struct fuse_file_info *fi);
void loss_mark_op_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off,
			struct fuse_file_info *fi);

#endif
