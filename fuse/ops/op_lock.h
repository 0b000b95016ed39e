/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What op_lock.c and op_lock_move.c share. */
#ifndef CFS_FUSE_OP_LOCK_H
#define CFS_FUSE_OP_LOCK_H

#include "cluster/local/lock_ioctl.h"
#include "fuse/state/request.h"

/* Was it taken through the open file FH? */
bool lock_is_through(const struct vnode *in, uint64_t fh, const struct wire_filelock *l);
/* REQ (may be NULL) asks for L on INO; NULL: it was answered. flags: LOCK_* of wire/fileop.h. */
struct request *lock_new(struct fstree *t, fuse_req_t req, uint64_t ino, const struct wire_filelock *l, uint8_t flags);
/* Locks or unlocks, here or at the server, and answers. */
void lock_go(struct request *rq);

/* The move that brings the process of THREAD here; 0: none. */
uint64_t lock_move_of(const struct mount *m, uint32_t thread);

/* Processes that are being moved here. */
struct lock_take {
	struct lock_ioctl_take what;
	uint64_t apart_ino; /* of LOCK_IOCTL_APART, which has no pid namespace; else 0 */
	uint64_t until_ms;
	struct lock_take *next;
};

#endif
