/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Drives snap_core. A copy asks the server one thing at a time: the file's attributes, then pieces, first those that changes wait for,
 * then the attributes again. When anything goes wrong the copy fails, and all who waited go on.
 *
 * Events only take notes, and advance() acts on them from a timer: client_submit() may end other operations inside, and would give
 * away the slot of a change whose answer the kernel does not have yet.
 *
 * Nothing here outlives the daemon. The next one does not know the copy, and so never calls it good.
 */
#include "fuse/ops/snap.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "cluster/local/snap_ioctl.h"
#include "fuse/kernel/channel.h"
#include "fuse/request/reply.h"
#include "fuse/ops/snap_core.h"
#include "fuse/delegation/tenure.h"
#include "wire/fileop.h"

struct snap {
	struct snap *next;
	struct fstree *t;
	uint64_t ino, fh;
	struct snap_ioctl_begin copy;
	struct snap_core core;
	uint64_t nr_losses;   /* of the mount, at the beginning */
	struct request *held; /* changes that wait, the oldest first */
	size_t nr_changes;    /* those that point here: they wait, or are at the server */
	fuse_req_t asker;     /* the ioctl that is not answered yet */
	bool begun;	      /* SNAP_IOCTL_BEGIN was answered */
	bool stepped;	      /* a piece was copied since the asker came */
	bool calling;	      /* a request of our own is at the server */
	bool closed;
	int error;
	uv_timer_t timer;
};

static void advance(uv_timer_t *timer);

/* The first ERROR that is not 0 is the copy's. */
static void wake(struct snap *s, int error)
{
	if (!s->error)
		s->error = error;
	uv_timer_start(&s->timer, advance, 0, 0);
}

static struct snap *find(const struct fstree *t, uint64_t ino)
{
	struct snap *s;

	LL_FOREACH(t->snaps, s)
		if (s->ino == ino && !s->closed)
			break;
	return s;
}

/* ---- changes of the file ---- */

/* The bytes that a request may destroy. */
struct damage {
	uint64_t ino; /* 0 for a kind of request that never does */
	struct snap_range range;
};

static struct damage damage_of(const struct request *rq)
{
	const struct op_needs needs = op_needs(rq->op.type, &rq->msg);
	const struct op_bytes *b = &needs.bytes;

	return (struct damage){ b->ino, needs.cuts ? snap_tail(b->off) : (struct snap_range){ b->off, b->off + b->len } };
}

static bool must_wait(const struct snap *s, const struct request *rq)
{
	return !s->error && snap_lacks(&s->core, damage_of(rq).range);
}

static bool snaps_hold(struct request *rq)
{
	struct snap *s = find(rq->t, damage_of(rq).ino);

	if (!s || s->core.last)
		return false;
	rq->snap = s;
	s->nr_changes++;
	if (!must_wait(s, rq))
		return false;
	LL_APPEND(s->held, rq);
	wake(s, 0);
	return true;
}

static void note_harmless(struct fstree *t, uint64_t ino)
{
	struct snap *s = find(t, ino);

	if (s)
		snap_harmless(&s->core);
}

static void note_done(const struct request *rq, const void *rep)
{
	const struct op_outcome o = op_outcome(rq->op.type, &rq->msg, rep);
	struct damage d = damage_of(rq);
	struct snap *s = find(rq->t, d.ino);

	/* The reply to a request that did nothing has the number of somebody else's change. */
	if (o.idle)
		return;
	/* The server counts changes of a file's names and extended attributes, too. */
	note_harmless(rq->t, o.touched[0]);
	note_harmless(rq->t, o.touched[1]);
	/* One that was on its way before the copy began has not waited for anything. */
	if (s && (rq->snap == s || d.range.off == d.range.end))
		snap_harmless_at(&s->core, o.file->change);
}

static void snaps_answered(struct request *rq, int status, const void *rep)
{
	if (!status)
		note_done(rq, rep);
	if (rq->snap && !--rq->snap->nr_changes)
		wake(rq->snap, 0);
	rq->snap = NULL;
}

/* It may have begun below the end, but not below snap_tail(). */
void snaps_grown(struct fstree *t, uint64_t ino)
{
	note_harmless(t, ino);
}

/* ---- asking the server ---- */

static struct request *call_new(struct snap *s)
{
	struct request *rq = request_own(s->t, s->copy.to);

	s->calling = rq;
	if (rq)
		rq->handle = s;
	else
		wake(s, -ENOMEM);
	return rq;
}

static void call_end(struct request *rq, int status)
{
	struct snap *s = rq->handle;

	s->calling = false;
	request_free(rq);
	wake(s, status);
}

static void moment_known(struct request *rq, int status, const void *rep_)
{
	const struct msg_getattr_rep *rep = rep_;
	struct snap *s = rq->handle;

	if (!status && s->core.first)
		snap_end(&s->core, rep->attr.change);
	else if (!status)
		status = snap_begin(&s->core, rep->attr.size, rep->attr.change);
	/* Pieces may be gone after a loss of power, and the count of changes may have gone back. */
	call_end(rq, s->nr_losses == s->t->kept->nr_losses ? status : -EIO);
}

static void ask_moment(struct snap *s)
{
	struct request *rq = call_new(s);

	if (!rq)
		return;
	rq->msg.getattr = (struct msg_getattr_req){ .ino = s->ino };
	request_call(rq, MSG_getattr, moment_known);
}

static void piece_copied(struct request *rq, int status, const void *rep_)
{
	const struct msg_copy_range_req *req = &rq->msg.copy_range;
	const struct msg_copy_range_rep *rep = rep_;
	struct snap *s = rq->handle;

	if (!status && rep->copied > req->len)
		status = -EPROTO;
	if (!status && !rep->copied)
		status = -ETXTBSY; /* Another mount has cut the file. */
	if (!status) {
		cache_put_attr(s->t->cache, &rep->attr, rep->tokens, rq->stamp);
		status = snap_copied(&s->core, (struct snap_range){ req->off, req->off + rep->copied });
	}
	s->stepped = true;
	call_end(rq, status);
}

static void copy_piece(struct snap *s, struct snap_range wanted)
{
	struct snap_range r = snap_next(&s->core, wanted);
	struct request *rq = call_new(s);

	if (!rq)
		return;
	rq->msg.copy_range = (struct msg_copy_range_req){ .cred = { .uid = s->copy.uid, .gid = s->copy.gid },
							  .from = s->ino,
							  .from_off = r.off,
							  .ino = s->copy.to,
							  .off = r.off,
							  .len = r.end - r.off };
	request_call(rq, MSG_copy_range, piece_copied);
}

static void call_next(struct snap *s)
{
	if (!s->core.first || !snap_lacks(&s->core, SNAP_ALL))
		ask_moment(s);
	else if (!s->begun)
		copy_piece(s, snap_tail(s->core.size));
	else if (s->held)
		copy_piece(s, damage_of(s->held).range);
	else if (s->asker)
		copy_piece(s, SNAP_ALL);
}

/* ---- going on ---- */

static void submit_ready(struct snap *s)
{
	struct request **at = &s->held, *rq;

	while ((rq = *at)) {
		if (must_wait(s, rq)) {
			at = &rq->next;
			continue;
		}
		*at = rq->next;
		client_submit(s->t->client, &rq->op);
	}
}

/* What the asker is to hear; -EINPROGRESS: nothing yet. */
static int outcome(const struct snap *s)
{
	if (s->error)
		return s->error;
	if (!s->begun)
		return snap_lacks(&s->core, snap_tail(s->core.size)) ? -EINPROGRESS : 0;
	if (s->core.last && !s->nr_changes)
		return snap_is_good(&s->core) ? 0 : -ETXTBSY;
	return s->stepped ? -EAGAIN : -EINPROGRESS;
}

static void answer_asker(struct snap *s)
{
	int r = outcome(s);

	if (!s->asker || r == -EINPROGRESS)
		return;
	if (r)
		reply_raw_err(s->asker, r);
	else
		reply_ioctl(s->asker, NULL, 0);
	s->asker = NULL;
	s->begun = true;
}

static void timer_closed(uv_handle_t *h)
{
	free(h->data);
}

static void snap_free(struct snap *s)
{
	LL_DELETE(s->t->snaps, s);
	snap_release(&s->core);
	uv_close((uv_handle_t *)&s->timer, timer_closed);
}

static void advance(uv_timer_t *timer)
{
	struct snap *s = timer->data;

	submit_ready(s);
	answer_asker(s);
	if (s->calling)
		return;
	if (s->closed && !s->nr_changes)
		snap_free(s);
	else if (!s->error && !s->core.last)
		call_next(s);
}

/* ---- who asks ---- */

static int begin(struct fstree *t, fuse_req_t req, uint64_t ino, uint64_t fh, const struct snap_ioctl_begin *copy)
{
	uint64_t st_ino = fstree_usual_st_ino(t, copy->to), to = st_ino & JUNCTION_INO_MAX;
	struct snap *s;

	/* A piece that an earlier daemon asked for might still be copied, at any time. */
	if (channel_unique(t->m->channel) & CHANNEL_AGAIN)
		return -EOWNERDEAD;
	if (junction_tag_of(st_ino) != junction_tag(t->fs))
		return -EXDEV;
	if (to == ino || find(t, ino) || find(t, to))
		return -EBUSY;
	s = malloc(sizeof(*s));
	if (!s)
		return -ENOMEM;
	*s = (struct snap){ .t = t, .ino = ino, .fh = fh, .copy = *copy, .nr_losses = t->kept->nr_losses, .asker = req };
	s->copy.to = to;
	uv_timer_init(t->loop, &s->timer);
	s->timer.data = s;
	/* The server counts the changes that the copy has to keep track of, so all of them are made there. */
	tenure_give_up(t);
	LL_PREPEND(t->snaps, s);
	t->change_waits = snaps_hold;
	t->change_answered = snaps_answered;
	wake(s, 0);
	return 0;
}

static int step(struct fstree *t, fuse_req_t req, uint64_t ino, uint64_t fh)
{
	struct snap *s = find(t, ino);

	if (!s || s->fh != fh)
		return -EOWNERDEAD;
	if (s->asker)
		return -EBUSY;
	s->asker = req;
	s->stepped = false;
	wake(s, 0);
	return 0;
}

void snaps_ioctl(struct fstree *t, fuse_req_t req, uint64_t ino, uint64_t fh, unsigned int cmd, const void *in, size_t len)
{
	int r = -EPERM;

	if (!fuse_req_ctx(req)->uid && len == _IOC_SIZE(cmd))
		r = cmd == SNAP_IOCTL_BEGIN ? begin(t, req, ino, fh, in) : step(t, req, ino, fh);
	if (r < 0)
		reply_raw_err(req, r);
}

void snaps_closed(struct fstree *t, uint64_t ino, uint64_t fh)
{
	struct snap *s = find(t, ino);

	if (!s || s->fh != fh)
		return;
	s->closed = true;
	wake(s, -ECANCELED);
}

void snaps_release(struct fstree *t)
{
	while (t->snaps)
		snap_free(t->snaps);
}
