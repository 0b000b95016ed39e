/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Mapped pages whose write-back was refused, because another node has changed or locked the file
 * while this mount was away. They go into a conflict file, as a write that a fence has cut off does
 * (reapply_core.h). The kernel keeps such pages until its WRITE is answered, and asks the next
 * daemon again, so they need no journal.
 */
#ifndef CFS_FUSE_REFUSED_PAGES_H
#define CFS_FUSE_REFUSED_PAGES_H

#include "fuse/state/request.h"

/* STATUS is 0 if a conflict file has the bytes of RQ. */
typedef void (*refused_pages_done)(struct request *rq, int status);

/* The WRITE RQ of the file IN has ended with EIO. False: it cannot be kept, and DONE is not called.
 */
bool refused_pages_keep(struct request *rq, const struct vnode *in, refused_pages_done done);
/* Requests that still wait are left. */
void refused_pages_stop(struct fstree *t);

#endif
