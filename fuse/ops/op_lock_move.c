/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Locks of processes that move: cfs-migrated asks (cluster/local/lock_ioctl.h).
 *
 * At the source each lock is taken once more by its own owner, with the move's number: so whoever decides about the file,
 * this mount or the server, knows that the copy may have it as well.
 */
#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "fuse/ops/op_lock.h"
#include "fuse/ops/ops.h"
#include "fuse/request/reply.h"

/* A cfs-migrated that died does not say that it is over. */
#define TAKE_MS (10u * 60 * 1000)

/* ---- source ---- */

struct search {
	const struct lock_ioctl_next *want;
	const struct vnode *in;
	uint64_t fh;
	struct wire_filelock found;
	bool any;
};

static void look_at(void *ctx, const struct wire_filelock *l)
{
	struct search *s = ctx;

	if (s->any || l->move == s->want->move)
		return;
	if (l->kind == FILELOCK_PROCESS)
		s->any = l->pid == s->want->pid && (l->type == FILELOCK_SHARED ? s->want->readable : s->want->writable);
	else
		s->any = lock_is_through(s->in, s->fh, l);
	s->found = *l;
}

static void next_lock(struct fstree *t, fuse_req_t req, uint64_t ino, uint64_t fh, const struct lock_ioctl_next *want)
{
	struct search s = { .want = want, .in = vnode_find(t->vnodes, ino), .fh = fh };
	struct request *rq;

	if (s.in)
		filelocks_each(t->locks, ino, look_at, &s);
	if (!s.any) {
		reply_raw_err(req, -ENODATA);
		return;
	}
	s.found.move = want->move;
	rq = lock_new(t, req, ino, &s.found, 0);
	if (!rq)
		return;
	rq->plus = true;
	lock_go(rq);
}

struct taker_search {
	uint32_t after, found;
};

static void note_taker(void *ctx, const struct wire_filelock *l)
{
	struct taker_search *s = ctx;

	if (l->kind != FILELOCK_PROCESS && l->pid > s->after && (!s->found || l->pid < s->found))
		s->found = l->pid;
}

static void next_taker(struct fstree *t, fuse_req_t req, uint64_t ino, const uint32_t *after)
{
	struct taker_search s = { .after = *after };

	filelocks_each(t->locks, ino, note_taker, &s);
	if (s.found)
		reply_ioctl(req, &s.found, sizeof(s.found));
	else
		reply_raw_err(req, -ENODATA);
}

/* ---- target ---- */

static int take(struct fstree *t, const struct lock_ioctl_take *what, uint64_t apart_ino)
{
	struct lock_take *lt = malloc(sizeof(*lt));

	if (!lt)
		return -ENOMEM;
	lt->what = *what;
	lt->apart_ino = apart_ino;
	lt->until_ms = uv_now(t->loop) + TAKE_MS;
	LL_PREPEND(t->m->lock_takes, lt);
	return 0;
}

bool locks_are_apart(const struct fstree *t, uint64_t ino, uint32_t thread)
{
	const struct lock_take *lt;

	LL_FOREACH(t->m->lock_takes, lt)
		if (lt->apart_ino == fstree_st_ino(t, ino) && lt->what.move == lock_move_of(t->m, thread))
			return true;
	return false;
}

static void stop(struct fstree *t, uint64_t move)
{
	struct lock_take *lt, *next;

	LL_FOREACH_SAFE(t->m->lock_takes, lt, next) {
		if (lt->what.move != move)
			continue;
		LL_DELETE(t->m->lock_takes, lt);
		free(lt);
	}
}

/* Not waited for: the server hears of it before it hears of anything that the process does from now on. */
static int moved(struct fstree *t, uint64_t move)
{
	struct request *rq = request_own(t, 0);

	if (!rq)
		return -ENOMEM;
	rq->msg.lock_moved.move = move;
	request_call(rq, MSG_lock_moved, request_ignore);
	return 0;
}

void locks_ioctl(struct fstree *t, fuse_req_t req, uint64_t ino, uint64_t fh, unsigned int cmd, const void *in, size_t len)
{
	const struct lock_ioctl_take *what = in;
	const struct lock_ioctl_apart *apart = in;
	int r = 0;

	/* The kernel has brought as many bytes as the number says. */
	if (cmd != LOCK_IOCTL_NEXT && cmd != LOCK_IOCTL_TAKE && cmd != LOCK_IOCTL_STOP && cmd != LOCK_IOCTL_MOVED &&
	    cmd != LOCK_IOCTL_TAKER && cmd != LOCK_IOCTL_APART && cmd != LOCK_IOCTL_IS_APART) {
		reply_raw_err(req, -ENOTTY);
		return;
	}
	if (fuse_req_ctx(req)->uid || len != _IOC_SIZE(cmd)) {
		reply_raw_err(req, -EPERM);
		return;
	}
	if (cmd == LOCK_IOCTL_NEXT) {
		next_lock(t, req, ino, fh, in);
		return;
	}
	if (cmd == LOCK_IOCTL_TAKER) {
		next_taker(t, req, ino, in);
		return;
	}
	if (cmd == LOCK_IOCTL_TAKE)
		r = take(t, what, 0);
	else if (cmd == LOCK_IOCTL_APART)
		r = take(t, &(struct lock_ioctl_take){ .move = apart->move }, apart->st_ino);
	else if (cmd == LOCK_IOCTL_IS_APART)
		r = fh & FH_APART ? 0 : -ENODATA;
	else if (cmd == LOCK_IOCTL_STOP)
		stop(t, what->move);
	else
		for (t = t->m->trees; t && r == 0; t = t->next)
			r = moved(t, what->move);
	if (r < 0)
		reply_raw_err(req, r);
	else
		reply_ioctl(req, NULL, 0);
}
