/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the kernel checks on a local filesystem before a file is opened for writing or truncated,
 * and cannot check here: that it is not immutable or append-only, and is no program that runs on
 * another node.
 */
#ifndef CFS_FUSE_WRITABLE_H
#define CFS_FUSE_WRITABLE_H

#include "fuse/state/request.h"

/*
 * Calls GO if rq->ino may be written, at once if the attributes show that. Otherwise it answers
 * RQ with the error. It overwrites rq->msg.
 */
void writable_check(struct request *rq, bool appends, void (*go)(struct request *rq));
/* The server asks whether a process here runs INO. */
void writable_tell_running(struct fstree *t, uint64_t ino, struct rpc_req *rq);

#endif
