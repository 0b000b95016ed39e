/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Opens and closes. The server holds an inode open for this mount from the first open here to the last close; an
 * unlinked file lives as long. It goes on holding it for a moment after the last close (idle): what is opened again and
 * again is asked for once, and holds are given back in batches. One is given back at once when its name is about to go,
 * or another mount is about to change the inode, so that no inode outlives its name for nothing. What several opens and
 * closes want of the server at the same time is put in order by the inode's state (vnode.h).
 */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <utlist.h>

#include "fuse/kernel/channel.h"
#include "fuse/ops/atime.h"
#include "fuse/ops/early.h"
#include "fuse/ops/name_report.h"
#include "fuse/request/author_tag.h"
#include "fuse/request/nfs_leases.h"
#include "fuse/ops/ops.h"
#include "fuse/coherence/lend.h"
#include "fuse/coherence/pages.h"
#include "fuse/request/reply.h"
#include "fuse/ops/undo_job.h"
#include "fuse/ops/writable.h"
#include "wire/fileop.h"

/* The kernel's __FMODE_EXEC, among the flags of an open. */
enum { OPEN_FOR_EXEC = 0x20 };

/* How long, how many, and how often is looked. */
enum { IDLE_MS = 5000, IDLE_MAX = 4096, IDLE_TICK_MS = 500 };

static void open_go(struct request *rq, struct vnode *in);
static void add_open(struct fstree *t, struct vnode *in);
static void drop_open(struct fstree *t, struct vnode *in);

static uint32_t open_flags(int flags)
{
	switch (flags & O_ACCMODE) {
	case O_RDONLY:
		return OPEN_READ;
	case O_WRONLY:
		return OPEN_WRITE;
	default:
		return OPEN_READ | OPEN_WRITE;
	}
}

/* What was asked of the server is answered: those who waited look again. */
static void settle(struct fstree *t, struct vnode *in)
{
	struct request *list = in->waiters, *next;

	in->state = in->nr_holds ? VNODE_OPEN : VNODE_CLOSED;
	in->waiters = NULL;
	add_open(t, in); /* ours, so that it stays until we are through */
	for (; list; list = next) {
		next = list->next;
		open_go(list, in);
	}
	drop_open(t, in);
}

static void release_done(struct request *rq, int status, const void *rep)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	struct fstree *t = rq->t;

	(void)status; /* the server does not count it any more: all the same */
	(void)rep;
	assert(in && in->state == VNODE_CLOSING);
	request_free(rq);
	settle(t, in);
}

static void idle_remove(struct fstree *t, struct vnode *in)
{
	if (!in->idle)
		return;
	in->idle = false;
	t->nr_idle--;
	DL_DELETE(t->idle, in);
}

static void end_hold(struct fstree *t, struct vnode *in)
{
	idle_remove(t, in);
	in->locks.yours = 0; /* the server takes it that we have no more to do with the file */
	in->run.change = 0; /* nor does it ask us before another mount writes */
	cache_released(t->cache, in->ino);
	if (!in->nr_opens)
		in->holes = (struct vnode_range){ 0 };
	vnode_unhold(t->vnodes, in);
}

void fuse_op_forget_idle(struct fstree *t)
{
	struct vnode *in;

	while ((in = t->idle)) {
		do
			end_hold(t, in);
		while (in->nr_holds);
		in->state = VNODE_CLOSED;
		vnode_settle(t->vnodes, in);
	}
}

/* Gives one hold back. False: no memory, nothing is done. */
static bool release_hold(struct fstree *t, struct vnode *in)
{
	struct request *rq = request_own(t, in->ino);

	if (!rq)
		return false;
	rq->msg.release.ino = in->ino;
	in->state = VNODE_CLOSING;
	end_hold(t, in);
	request_call(rq, MSG_release, release_done);
	return true;
}

bool fuse_op_let_go(struct fstree *t, uint64_t ino)
{
	struct vnode *in = vnode_find(t->vnodes, ino);

	return in && in->idle && release_hold(t, in);
}

static void on_idle_tick(uv_timer_t *timer)
{
	struct fstree *t = timer->data;

	while (t->idle && uv_now(t->loop) >= t->idle->idle_ms + IDLE_MS && release_hold(t, t->idle))
		;
	if (!t->idle)
		uv_timer_stop(timer);
}

static void idle_add(struct fstree *t, struct vnode *in)
{
	in->idle = true;
	in->idle_ms = uv_now(t->loop);
	DL_APPEND(t->idle, in);
	if (++t->nr_idle > IDLE_MAX)
		release_hold(t, t->idle);
	else if (!uv_is_active((uv_handle_t *)&t->idle_timer))
		uv_timer_start(&t->idle_timer, on_idle_tick, IDLE_TICK_MS, IDLE_TICK_MS);
}

static void add_open(struct fstree *t, struct vnode *in)
{
	idle_remove(t, in);
	in->nr_opens++;
}

/* It has a name, and we shall hear when that is about to go. */
static bool may_idle(struct fstree *t, const struct vnode *in)
{
	struct wire_attr attr;

	return in->nr_holds == 1 && cache_get_attr(t->cache, in->ino, &attr) && attr.nlink && !cache_listed_in(t->cache, in->ino);
}

/* The kernel has written all pages back before it closes a file that was mapped. */
static void forget_stores(struct fstree *t, struct vnode *in)
{
	clean_dropped(&t->clean, &in->mapped.clean, UINT64_MAX);
	in->mapped = (struct vnode_mapped){ 0 };
	in->nr_mappable = in->nr_drops_old = 0;
}

/* IN may be gone when this returns. */
static void drop_open(struct fstree *t, struct vnode *in)
{
	assert(in->nr_opens);
	in->nr_opens--;
	if (!in->nr_opens) {
		forget_stores(t, in);
		in->nr_writers = 0;
	}
	if (!in->nr_opens && in->locks.lost)
		vnode_locks_lost(in, false);
	if (in->nr_opens || in->state != VNODE_OPEN)
		vnode_settle(t->vnodes, in);
	else if (may_idle(t, in) || !release_hold(t, in))
		idle_add(t, in);
}

static bool is_mappable(const struct fuse_file_info *fi)
{
	return (fi->flags & O_ACCMODE) == O_RDWR;
}

static void drop_writer(struct vnode *in, int flags)
{
	if (in->nr_writers && open_flags(flags) & OPEN_WRITE)
		in->nr_writers--;
}

void fuse_op_note_used(struct vnode *in, uint64_t fh)
{
	if (FH_NUMBER(fh) >= in->dropping_fh)
		in->dropping_fh = 0;
}

void fuse_op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct fstree *t = fstree_of(req, ino);
	struct vnode *in = vnode_find(t->vnodes, fstree_ino(t, ino));

	if (in) {
		fuse_op_note_used(in, fi->fh);
		fuse_op_unlock_file(t, in, fi->fh);
	}
	if (in && in->nr_mappable && is_mappable(fi))
		in->nr_mappable--;
	if (in)
		drop_writer(in, fi->flags);
	if (in && fi->fh & FH_PROGRAM)
		vnode_note_running(in, false);
	/* First: if we are killed in between, the file seems open for too long, not too short. */
	reply_raw_err(req, 0);
	if (in && in->nr_opens) {
		vnode_file_closed(in);
		drop_open(t, in);
	}
}

/* How the kernel shall treat its pages and the close of this file. */
static void set_reply_flags(struct request *rq, struct vnode *in)
{
	struct fstree *t = rq->t;
	uint64_t ino = in->ino;
	struct cache *c = t->cache;

	rq->fi.fh = ++rq->t->m->last_fh;
	if (!fstree_cache_usable(t) || !cache_pages_kept(c, ino, is_mappable(&rq->fi))) {
		in->dropping_fh = rq->fi.fh;
		cache_pages_dropped(c, ino);
	}
	/* The opener drops the pages when it runs again, and a later opener may run first. */
	rq->fi.keep_cache = !in->dropping_fh;
	/* Through the page cache the kernel would cut a write(2) at the end of a page, and others append in between. */
	rq->fi.direct_io = !!(rq->fi.flags & O_APPEND);
	/*
	 * A reader that has a page, but was not through with it when the page was dropped and the file truncated and written
	 * again, takes the page's zeros for contents. Without pages it gets what the server answered.
	 */
	if ((rq->fi.flags & O_ACCMODE) == O_RDONLY && pages_contended(t, in) && channel_maps_direct(t->m->channel))
		rq->fi.direct_io = 1;
	if (rq->fi.direct_io)
		rq->fi.fh |= FH_DIRECT;
	if (rq->fi.flags & OPEN_FOR_EXEC)
		rq->fi.fh |= FH_PROGRAM;
	if (open_flags(rq->fi.flags) & OPEN_READ && !(rq->fi.flags & O_NOATIME))
		rq->fi.fh |= FH_TOUCHES;
	if (t->m->lock_takes && locks_are_apart(t, ino, request_thread(rq)))
		rq->fi.fh |= FH_APART;
}

/* MADE: the attributes of a file that RQ has created, else NULL. */
static void answer_open(struct request *rq, struct vnode *in, const struct wire_attr *made)
{
	struct fstree *t = rq->t;
	uint32_t mappable = is_mappable(&rq->fi);
	int flags = rq->fi.flags;

	if (!vnode_file_opened(t->vnodes, in)) {
		reply_err(rq, -ENFILE);
		drop_open(t, in);
		return;
	}
	set_reply_flags(rq, in);
	if (mappable && t->m->undo_jobs)
		undo_job_note_open(rq, in);
	if (mappable)
		author_tag_note_open(rq, in);
	in->nr_mappable += mappable;
	in->nr_writers += !!(open_flags(flags) & OPEN_WRITE);
	in->mapped.is_bypassed |= rq->fi.flags & (O_APPEND | O_DIRECT) && open_flags(rq->fi.flags) & OPEN_WRITE;
	/* The kernel will not tell of reads from the pages that it keeps, or from an empty file. */
	if (!made && (rq->fi.keep_cache || !in->kernel_size) && open_flags(rq->fi.flags) & OPEN_READ)
		atime_note_open(t, in->ino, rq->fi.flags);
	if (!(made ? reply_create(rq, made) : reply_open(rq))) {
		in->nr_mappable -= mappable;
		drop_writer(in, flags);
		vnode_file_closed(in);
		drop_open(t, in);
	} else if (flags & OPEN_FOR_EXEC) {
		vnode_note_running(in, true);
	}
}

static void open_checked(struct request *rq, int status)
{
	struct fstree *t = rq->t;
	struct vnode *in = vnode_find(t->vnodes, rq->ino);

	if (!status) {
		answer_open(rq, in, NULL);
		return;
	}
	reply_err(rq, status);
	drop_open(t, in);
}

static void open_ready(void *ctx)
{
	struct request *rq = ctx;

	if (rq->fi.flags & OPEN_FOR_EXEC)
		writable_check_run(rq, open_checked);
	else
		open_checked(rq, 0);
}

/* This wait takes seconds, so it begins only when the server holds the inode against an unlink. */
static void open_held(void *ctx)
{
	struct request *rq = ctx;
	struct fstree *t = rq->t;
	struct vnode *in = vnode_find(t->vnodes, rq->ino);
	int waits = lend_outlast_inherited(t, in->ino, open_ready, rq);

	if (waits < 0) {
		reply_err(rq, waits);
		drop_open(t, in);
	} else if (!waits) {
		open_ready(rq);
	}
}

static void open_done(struct request *rq, int status, const void *rep_)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	const struct msg_open_rep *rep = rep_;
	struct fstree *t = rq->t;

	assert(in && in->nr_opens && in->state == VNODE_OPENING);
	add_open(t, in); /* ours */
	if (status < 0) {
		reply_err(rq, status);
		in->nr_opens--;
	} else {
		vnode_hold(t->vnodes, in, request_cred(rq).uid);
		cache_put_attr(t->cache, &rep->attr, rep->tokens, rq->stamp);
		/* It may have grown since the kernel looked its name up. */
		if (!S_ISREG(rep->attr.mode) || !pages_tell_size(t, in, rep->attr.size, open_held, rq))
			open_held(rq);
	}
	settle(t, in);
	drop_open(t, in);
}

static void ask_open(struct request *rq, struct vnode *in)
{
	bool reads = (rq->fi.flags & (O_ACCMODE | O_DIRECT)) == O_RDONLY;
	struct fstree *t = rq->t;

	in->state = VNODE_OPENING;
	rq->msg.open.ino = in->ino;
	rq->msg.open.flags = open_flags(rq->fi.flags);
	add_open(t, in); /* The answer may come at once, and IN has to outlive it. */
	request_call(rq, MSG_open, open_done);
	if (reads && in->state == VNODE_OPENING)
		early_ask(t, in);
	drop_open(t, in);
}

/* Answers when the server holds the inode, else asks, or waits for what is under way. Counted in nr_opens by now. */
static void open_go(struct request *rq, struct vnode *in)
{
	switch (in->state) {
	case VNODE_OPENING:
	case VNODE_CLOSING:
		rq->next = in->waiters;
		in->waiters = rq;
		break;
	case VNODE_OPEN:
		open_held(rq);
		break;
	case VNODE_CLOSED:
		ask_open(rq, in);
		break;
	}
}

static void loan_ended(void *ctx)
{
	struct request *rq = ctx;

	open_go(rq, vnode_find(rq->t->vnodes, rq->ino));
}

static void open_allowed(struct request *rq)
{
	struct vnode *in = vnode_find_or_add(rq->t->vnodes, rq->ino);
	struct fstree *t = rq->t;
	int waits;

	if (!in) {
		reply_err(rq, -ENOMEM);
		return;
	}
	if (in->state == VNODE_CLOSED && !vnodes_may_hold(rq->t->vnodes, request_cred(rq).uid)) {
		vnode_settle(rq->t->vnodes, in);
		reply_err(rq, -EMFILE);
		return;
	}
	add_open(t, in);
	waits = lend_open(t, in->ino, loan_ended, rq);
	if (waits < 0) {
		reply_err(rq, waits);
		drop_open(t, in);
	} else if (!waits) {
		open_go(rq, in);
	}
}

void fuse_op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct request *rq = request_new(req, ino);

	if (!rq)
		return;
	rq->fi = *fi;
	walk_opens(rq->t->walks, request_thread(rq));
	if (nfs_leases_check_open(rq) < 0) {
		reply_err(rq, -EACCES);
		return;
	}
	rq->opens_to_write = open_flags(fi->flags) & OPEN_WRITE;
	if (rq->opens_to_write) {
		name_report(rq, FAN_OPEN | (fi->flags & O_APPEND ? FAN_MODIFY : 0), rq->parent, "");
		writable_check(rq, fi->flags & O_APPEND, open_allowed);
	} else {
		open_allowed(rq);
	}
}

void fuse_op_adopt_open(struct request *rq, const struct wire_attr *attr)
{
	struct fstree *t = rq->t;
	struct vnode *in = vnode_find_or_add(t->vnodes, attr->ino);

	if (!in) {
		reply_err(rq, -ENOMEM);
		return;
	}
	add_open(t, in);
	vnode_hold(t->vnodes, in, request_cred(rq).uid);
	if (in->state == VNODE_CLOSED)
		in->state = VNODE_OPEN;
	answer_open(rq, in, attr);
}
