/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/ops/writable.h"

#include <errno.h>
#include <stdlib.h>

#include "fuse/request/kernel_wait.h"
#include "fuse/request/reply.h"

/* ---- the writer ---- */

/* The kernel has just renewed the attributes, to check the permission. */
static bool is_plain_file(struct fstree *t, uint64_t ino)
{
	const struct vnode *in = vnode_find(t->vnodes, ino);
	struct wire_attr attr;

	if (fstree_cached_attr(t, ino, &attr))
		return !(attr.mode & (S_IXUSR | S_IXGRP | S_IXOTH)) &&
		       !(attr.flags & ATTR_PROTECTED);
	return in && in->told.known && !in->told.executable && !(in->told.flags & ATTR_PROTECTED);
}

/* Any other error, such as ENOSYS from 19acdda, is left to the request that follows. */
static void checked(struct request *rq, int status, const void *rep)
{
	(void)rep;
	if (status == -ETXTBSY || status == -EPERM || status == -EINTR || status == -EIO)
		reply_err(rq, status);
	else
		rq->writable(rq);
}

void writable_check(struct request *rq, bool appends, void (*go)(struct request *rq))
{
	if (is_plain_file(rq->t, rq->ino)) {
		go(rq);
		return;
	}
	rq->writable = go;
	rq->msg.may_write = (struct msg_may_write_req){ .ino = rq->ino,
							.flags = appends ? WRITE_APPEND : 0 };
	request_call(rq, MSG_may_write, checked);
}

/* ---- the mount that may run it ---- */

struct question {
	struct fstree *t;
	uint64_t ino;
	struct rpc_req *rq;
};

static int running_status(struct fstree *t, uint64_t ino)
{
	const struct vnode *in = vnode_find(t->vnodes, ino);

	return in && vnode_is_running(in) ? -ETXTBSY : 0;
}

static void caught_up(void *ctx, int status)
{
	struct question *q = ctx;

	rpc_reply(q->rq, status == -ESHUTDOWN ? 0 : running_status(q->t, q->ino), NULL);
	free(q);
}

/* The RELEASE of a program that has just ended may still be in the kernel's queue. */
void writable_tell_running(struct fstree *t, uint64_t ino, struct rpc_req *rq)
{
	int status = running_status(t, ino);
	struct question *q = status ? malloc(sizeof(*q)) : NULL;

	if (q)
		*q = (struct question){ t, ino, rq };
	if (q && kernel_wait_closes(t, ino, caught_up, q) == 0)
		return;
	free(q);
	rpc_reply(rq, status, NULL);
}
