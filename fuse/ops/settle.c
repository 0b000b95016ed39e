/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Barriers are rare, and may be given up while their ships are still under way. So each looks for itself, by a timer. */
#include "fuse/ops/settle.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <utlist.h>

#include "cluster/local/barrier.h"
#include "common/process/handle.h"
#include "fuse/kernel/caller.h"
#include "fuse/request/reply.h"
#include "fuse/delegation/ships.h"
#include "fuse/delegation/tenure.h"

/* A caller can lose its processor between asking and waiting, and only of one that waits does /proc tell the system call. */
enum { LOOK_MS = 1, FALL_ASLEEP_MS = 1000 };

struct settling {
	struct mount *m;
	void (*done)(void *ctx, int status);
	void *ctx;
	uv_timer_t timer;
	uint64_t until_ms;
	uint32_t thread; /* It is waited for, too, until it sleeps. 0: none is. */
	struct settling *next;
	size_t nr_marks;
	struct settle_mark {
		struct fstree *t;
		uint64_t last_ship, nr_lost;
	} marks[];
};

static void end(struct settling *s, int status)
{
	LL_DELETE(s->m->settlings, s);
	uv_close((uv_handle_t *)&s->timer, handle_free_owner);
	s->done(s->ctx, status);
}

static void on_timer(uv_timer_t *timer)
{
	struct settling *s = timer->data;
	bool waits = s->thread && caller_system_call(s->thread, &(struct caller_call){ 0 }) == -EAGAIN, lost = false;

	for (const struct settle_mark *k = s->marks; k < s->marks + s->nr_marks; k++) {
		waits |= ships_owe(k->t, k->last_ship);
		lost |= k->t->kept->nr_lost_ships != k->nr_lost;
	}
	if (!waits || uv_now(s->m->loop) >= s->until_ms)
		end(s, waits ? -ETIMEDOUT : lost ? -EIO : 0);
}

/* SEND gets the ships of a tree under way. */
static int begin(struct mount *m, void (*send)(struct fstree *t), uint32_t thread, uint32_t ms, void (*done)(void *ctx, int status), void *ctx)
{
	struct settling *s;
	struct fstree *t;
	size_t n;

	LL_COUNT(m->trees, t, n);
	s = malloc(sizeof(*s) + n * sizeof(s->marks[0]));
	if (!s)
		return -ENOMEM;
	*s = (struct settling){ .m = m, .done = done, .ctx = ctx, .until_ms = uv_now(m->loop) + ms, .thread = thread };
	LL_FOREACH(m->trees, t) {
		s->marks[s->nr_marks++] = (struct settle_mark){ t, t->kept->last_ship, t->kept->nr_lost_ships };
		send(t);
	}
	uv_timer_init(m->loop, &s->timer);
	s->timer.data = s;
	uv_timer_start(&s->timer, on_timer, 0, LOOK_MS);
	LL_PREPEND(m->settlings, s);
	return 0;
}

int settle_all(struct mount *m, void (*done)(void *ctx, int status), void *ctx)
{
	return begin(m, tenure_give_up, 0, BARRIER_MS, done, ctx);
}

int settle_ships(struct mount *m, uint32_t ms, void (*done)(void *ctx, int status), void *ctx)
{
	return begin(m, ships_send, 0, ms, done, ctx);
}

void settle_stop(struct mount *m)
{
	while (m->settlings)
		end(m->settlings, -ESHUTDOWN);
}

static void tell_size(void *req, int status)
{
	if (status < 0)
		reply_raw_err(req, status);
	else
		fuse_reply_xattr(req, 0);
}

static void tell_value(void *req, int status)
{
	if (status < 0)
		reply_raw_err(req, status);
	else
		fuse_reply_buf(req, NULL, 0);
}

void settle_op_barrier(fuse_req_t req, size_t size)
{
	int r = fuse_req_ctx(req)->uid ? -EPERM : settle_all(mount_of(req), size ? tell_value : tell_size, req);

	if (r < 0)
		reply_raw_err(req, r);
}

/* ---- a sync of everything ---- */

static uint64_t nr_losses(const struct fstree *t)
{
	return t->kept->nr_any_losses + t->kept->nr_lost_ships;
}

/* As with a local disk, it also tells of a loss from before, which no other has told of. */
static void note_outcome(struct request *rq, int status)
{
	struct fstree *t = rq->t;

	if (!status && t->nr_synced < rq->nr_changes)
		t->nr_synced = rq->nr_changes;
	if (!rq->failure && !client_is_gone(t->client))
		rq->failure = status ? status : rq->freq && nr_losses(t) != rq->off ? -EIO : 0;
}

/* No user takes the news away from root. */
static uint64_t *nr_told_to(bool is_root, const struct fstree *t)
{
	return is_root ? &t->kept->nr_told_root : &t->kept->nr_told;
}

uint64_t settle_losses(const struct mount *m)
{
	uint64_t nr = 0;

	for (const struct fstree *t = m->trees; t; t = t->next)
		nr += nr_losses(t);
	return nr;
}

bool settle_has_untold_loss(const struct mount *m, bool to_root)
{
	for (const struct fstree *t = m->trees; t; t = t->next)
		if (!client_is_gone(t->client) && nr_losses(t) != *nr_told_to(to_root, t))
			return true;
	return false;
}

void settle_note_told(struct mount *m, bool to_root)
{
	for (struct fstree *t = m->trees; t; t = t->next)
		t->kept->nr_told = *nr_told_to(to_root, t) = nr_losses(t);
}

/* sync(2) has no result, so a loss that it has met is still to be told to the next one who can hear it. */
static void tell_of_losses(void *ctx, int status)
{
	struct request *rq = ctx;
	struct mount *m = rq->t->m;
	struct caller_call call;
	const bool is_root = !request_cred(rq).uid;
	const bool hears = !rq->is_syncfs || (caller_system_call(request_thread(rq), &call) == 0 && call.number == SYS_syncfs);

	(void)status;
	/* In this order, the next daemon tells it if this one is killed. */
	reply_err(rq, -EIO);
	if (hears)
		settle_note_told(m, is_root);
}

static void answer_sync(struct request *rq)
{
	if (!rq->freq) {
		rq->synced(rq->handle, rq->failure);
		request_free(rq);
	} else if (!rq->failure && !rq->is_syncfs) {
		reply_xattr(rq, "", 0, rq->size);
	} else if (rq->failure != -EIO) {
		reply_err(rq, rq->failure);
	} else if (!rq->is_syncfs || begin(rq->t->m, ships_send, request_thread(rq), FALL_ASLEEP_MS, tell_of_losses, rq) < 0) {
		tell_of_losses(rq, 0);
	}
}

static void sync_trees(struct request *rq, struct fstree *t);

/* After a failure the other trees are synced all the same. */
static void tree_synced(struct request *rq, int status, const void *rep)
{
	(void)rep;
	note_outcome(rq, status);
	sync_trees(rq, status == -EINTR ? NULL : rq->t->next);
}

static void sync_trees(struct request *rq, struct fstree *t)
{
	for (; t; t = t->next) {
		request_move(rq, t);
		rq->off = rq->freq ? *nr_told_to(!request_cred(rq).uid, t) : 0;
		rq->nr_changes = t->nr_changes;
		if (!rq->is_syncfs || t->nr_synced != t->nr_changes) {
			rq->msg.fsync = (struct msg_fsync_req){ .ino = 0 };
			request_call(rq, MSG_fsync, tree_synced);
			return;
		}
		note_outcome(rq, 0);
	}
	answer_sync(rq);
}

bool settle_has_unsynced(const struct mount *m)
{
	for (const struct fstree *t = m->trees; t; t = t->next)
		if (t->nr_synced != t->nr_changes)
			return true;
	return false;
}

int settle_sync(struct mount *m, void (*done)(void *ctx, int status), void *ctx)
{
	struct request *rq = request_own(m->top, 0);

	if (!rq)
		return -ENOMEM;
	rq->is_syncfs = true;
	rq->synced = done;
	rq->handle = ctx;
	sync_trees(rq, m->trees);
	return 0;
}

void settle_op_syncfs(fuse_req_t req, fuse_ino_t ino)
{
	struct request *rq = request_new(req, ino);

	if (!rq)
		return;
	rq->is_syncfs = true;
	sync_trees(rq, rq->t->m->trees);
}

void settle_op_sync(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct request *rq = request_new(req, ino);

	if (!rq)
		return;
	rq->size = size;
	sync_trees(rq, rq->t->m->trees);
}

void settle_op_ack(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct request *rq = request_new(req, ino);
	const char *ack = rq && tenure_is_allowed(rq->t) ? "node" : "copies";

	if (rq)
		reply_xattr(rq, ack, strlen(ack), size);
}

void settle_op_owned(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct request *rq = request_new(req, ino);

	if (rq)
		reply_xattr(rq, tenure_owns(rq->t, rq->ino) ? "1" : "0", 1, size);
}
