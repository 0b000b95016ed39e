/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells a server to which removed files the kernel still refers (cfsd/core/orphans.h). The kernel
 * also keeps a file for an outdated name in its cache, and does not tell the two apart. So it is
 * made to drop such names, and the server's next question gets the true answer.
 */
#ifndef CFS_FUSE_REFERRED_H
#define CFS_FUSE_REFERRED_H

#include "fuse/state/fstree.h"

/* Answers RQ, which asks about INODES. */
void referred_answer(struct fstree *t, struct wire_blob inodes, struct rpc_req *rq);

#endif
