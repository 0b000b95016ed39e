/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/ops/atime.h"

#include <errno.h>
#include <fcntl.h>

#include "common/log.h"
#include "common/nsec.h"
#include "fs/inode/inode.h"
#include "fuse/request/request.h"

/* The mount asks only so often for a file whose attributes it cannot cache, or after an error. */
enum { PAUSE_MS = 1000 };

static void touched(struct request *rq, int status, const void *rep_)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	const struct msg_touch_atime_rep *rep = rep_;
	struct mount *m = rq->t->m;

	if (in && !status && rep->tokens & TOKEN_ATTR)
		in->atime_pause_until_ms = 0;
	if (!status) {
		cache_put_attr(rq->t->cache, &rep->attr, rep->tokens, rq->stamp);
	} else if (status == -ENOSYS && !m->warned_of_atime) {
		m->warned_of_atime = true;
		log_warn("mount",
			 "%s cannot update access times in filesystem %u: its server runs an older "
			 "version of CFS. Upgrade that node",
			 m->conf.dir, rq->t->fs);
	}
	request_free(rq);
}

void atime_note_read(struct fstree *t, uint64_t ino, int open_flags)
{
	bool wanted = t->m->conf.relatime && !(open_flags & O_NOATIME);
	struct vnode *in = wanted ? vnode_find(t->vnodes, ino) : NULL;
	struct wire_attr attr;
	struct request *rq;

	if (!in || uv_now(t->loop) < in->atime_pause_until_ms)
		return;
	/* Whether the session is fresh does not matter for an atime. */
	if (cache_get_attr(t->cache, ino, &attr) && !inode_atime_is_due(&attr, nsec_now()))
		return;
	rq = request_own(t, ino);
	if (!rq)
		return;
	in->atime_pause_until_ms = uv_now(t->loop) + PAUSE_MS;
	/* A stat(2) after the read then follows this request to the server. */
	cache_drop_attr(t->cache, ino);
	rq->msg.touch_atime.ino = ino;
	request_call(rq, MSG_touch_atime, touched);
}
