/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * chattr(1) and lsattr(1): the flags immutable and append-only. The kernel passes the ioctls on,
 * and does not enforce the flags; the operations in fs/ do.
 */
#include <errno.h>
#include <linux/fs.h>
#include <string.h>

#include "cluster/client/confwatch.h"
#include "fuse/coherence/stores.h"
#include "fuse/ops/ops.h"
#include "fuse/request/reply.h"

/* A request keeps the command in `off`, and the ATTR_* that are to be set in `size`. */

static bool uses_fsxattr(uint64_t cmd)
{
	return cmd == FS_IOC_FSGETXATTR || cmd == FS_IOC_FSSETXATTR;
}

static bool is_set(uint64_t cmd)
{
	return cmd == FS_IOC_SETFLAGS || cmd == FS_IOC_FSSETXATTR;
}

bool fuse_op_is_flags_ioctl(unsigned int cmd)
{
	return cmd == FS_IOC_GETFLAGS || cmd == FS_IOC_FSGETXATTR || is_set(cmd);
}

/* The kernel's bits for ATTR_* FLAGS. */
static uint32_t encode(uint64_t cmd, uint32_t flags)
{
	uint32_t immutable = uses_fsxattr(cmd) ? FS_XFLAG_IMMUTABLE : FS_IMMUTABLE_FL;
	uint32_t append = uses_fsxattr(cmd) ? FS_XFLAG_APPEND : FS_APPEND_FL;

	return (flags & ATTR_IMMUTABLE ? immutable : 0) | (flags & ATTR_APPEND_ONLY ? append : 0);
}

/* ATTR_*, or -errno. The flags are the first member of struct fsxattr. */
static int decode(unsigned int cmd, const void *in, size_t len)
{
	struct fsxattr x = { 0 };

	if (len != (uses_fsxattr(cmd) ? sizeof(x) : sizeof(x.fsx_xflags)))
		return -EINVAL;
	memcpy(&x, in, len);
	if (x.fsx_xflags & ~encode(cmd, ATTR_PROTECTED) || x.fsx_extsize || x.fsx_projid ||
	    x.fsx_cowextsize)
		return -EOPNOTSUPP;
	return (x.fsx_xflags & encode(cmd, ATTR_IMMUTABLE) ? ATTR_IMMUTABLE : 0) |
	       (x.fsx_xflags & encode(cmd, ATTR_APPEND_ONLY) ? ATTR_APPEND_ONLY : 0);
}

static void set_done(struct request *rq, const void *rep_)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	const struct msg_set_flags_rep *rep = rep_;

	if (in)
		in->told.known = false;
	cache_put_attr(rq->t->cache, &rep->attr, rep->tokens, rq->stamp);
	reply_ioctl_end(rq, 0, NULL, 0);
}

static void set_go(void *ctx)
{
	struct request *rq = ctx;

	rq->msg.set_flags = (struct msg_set_flags_req){ .cred = request_cred(rq),
							.ino = rq->ino,
							.flags = (uint32_t)rq->size };
	reply_after(rq, MSG_set_flags, set_done);
}

static void flags_known(struct request *rq, uint32_t flags)
{
	const struct fsxattr x = { .fsx_xflags = encode(rq->off, flags) };
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);

	if (!is_set(rq->off))
		reply_ioctl_end(rq, 0, &x,
				uses_fsxattr(rq->off) ? sizeof(x) : sizeof(x.fsx_xflags));
	else if (rq->size == (flags & ATTR_PROTECTED))
		reply_ioctl_end(rq, 0, NULL, 0);
	else if (!fuse_op_has_posix_level(rq->t->m, "a flag of chattr"))
		reply_err(rq, -EOPNOTSUPP);
	else if (!in || !stores_flush_all(rq->t, in, set_go, rq))
		set_go(rq);
}

static void attr_known(struct request *rq, const void *rep_)
{
	const struct msg_getattr_rep *rep = rep_;

	cache_put_attr(rq->t->cache, &rep->attr, rep->tokens, rq->stamp);
	flags_known(rq, rep->attr.flags);
}

void fuse_op_flags_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, const void *in,
			 size_t len)
{
	struct request *rq = request_new(req, ino);
	int wanted = is_set(cmd) ? decode(cmd, in, len) : 0;
	struct wire_attr attr;

	if (!rq)
		return;
	rq->off = cmd;
	rq->size = (uint64_t)wanted;
	if (wanted < 0) {
		reply_err(rq, wanted);
	} else if (is_set(cmd) && rq->unique & CHANNEL_AGAIN &&
		   confwatch_config(rq->t->m->watch)->level >= FILEOP_LEVEL_POSIX) {
		set_go(rq); /* A repeated change has to find its slot at once. */
	} else if (fstree_cached_attr(rq->t, rq->ino, &attr)) {
		flags_known(rq, attr.flags);
	} else {
		rq->msg.getattr = (struct msg_getattr_req){ .ino = rq->ino };
		reply_after(rq, MSG_getattr, attr_known);
	}
}
