/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/ops/atime.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>

#include "cluster/client/confwatch.h"
#include "common/bytes.h"
#include "common/nsec.h"
#include "fuse/coherence/lend.h"
#include "fuse/delegation/tenure.h"
#include "fuse/request/request.h"

/* So long an access waits for others. */
enum { GATHER_MS = 500 };
/* Neither this loop nor the server's may be kept for long. */
enum { BATCH_MAX = 256, UNDER_WAY_MAX = 4, BREATH_MS = 1 };
/* So long no access is noted after a read-only filesystem has refused one. */
enum { REFUSED_MS = 10000 };

static void on_timer(uv_timer_t *timer);

static void arm(struct fstree *t)
{
	const struct access *first = t->accesses.waiting;
	uint64_t waited_ms = first ? MIN(uv_now(t->loop) - first->since_ms, GATHER_MS - BREATH_MS) :
				     0;

	if (first && t->nr_touches < UNDER_WAY_MAX && !uv_is_active((uv_handle_t *)&t->atime_timer))
		uv_timer_start(&t->atime_timer, on_timer, GATHER_MS - waited_ms, 0);
}

/* ---- storing ---- */

static void end_touch(struct request *rq, int status)
{
	struct fstree *t = rq->t;

	if (status == -EROFS)
		t->atimes_from_ms = uv_now(t->loop) + REFUSED_MS;
	t->nr_touches--;
	request_free(rq);
	arm(t);
}

static void one_touched(struct request *rq, int status, const void *rep_)
{
	const struct msg_touch_atime_req *req = &rq->msg.touch_atime;
	const struct msg_touch_atime_rep *rep = rep_;

	if (!status)
		cache_put_attr(rq->t->cache, &rep->attr, rep->tokens, rq->stamp);
	accesses_answered(&rq->t->accesses, &(struct wire_access){ req->ino, req->was, req->at },
			  false, uv_now(rq->t->loop));
	end_touch(rq, status);
}

static void touch_one(struct fstree *t, const struct wire_access *a)
{
	struct request *rq = request_own(t, a->ino);

	if (!rq) {
		accesses_drop(&t->accesses, a->ino);
		return;
	}
	t->nr_touches++;
	rq->msg.touch_atime =
		(struct msg_touch_atime_req){ .ino = a->ino, .was = a->was, .at = a->at };
	request_call(rq, MSG_touch_atime, one_touched);
}

/* `busy` is in the order of the request. */
static void end_batch(struct fstree *t, struct wire_blob sent, struct wire_blob busy)
{
	struct wire_access a;

	while (fileop_next_access(&sent, &a) > 0) {
		bool is_busy = busy.len >= 8 && get_le64(busy.p) == a.ino;

		if (is_busy)
			busy = (struct wire_blob){ (const uint8_t *)busy.p + 8, busy.len - 8 };
		accesses_answered(&t->accesses, &a, is_busy, uv_now(t->loop));
	}
}

static void batch_touched(struct request *rq, int status, const void *rep_)
{
	const struct msg_touch_atimes_rep *rep = rep_;

	end_batch(rq->t, rq->msg.touch_atimes.accesses,
		  status ? (struct wire_blob){ 0 } : rep->busy);
	end_touch(rq, status);
}

/* Takes the bytes of BATCH. */
static void touch_batch(struct fstree *t, struct wire_writer *batch)
{
	struct request *rq = request_own(t, FUSE_ROOT_ID);

	if (!rq) {
		end_batch(t, wire_blob_of(batch), (struct wire_blob){ 0 });
		wire_writer_release(batch);
		return;
	}
	t->nr_touches++;
	rq->buf = batch->buf;
	rq->msg.touch_atimes.accesses = wire_blob_of(batch);
	request_call(rq, MSG_touch_atimes, batch_touched);
}

/* The mount changes an inode that it owns by itself. */
static void send_some(struct fstree *t, unsigned under_way_max)
{
	bool has_batches = confwatch_config(t->m->watch)->level >= FILEOP_LEVEL_ATIMES;
	struct wire_writer batch = { 0 };
	struct wire_access a;

	for (size_t i = 0;
	     i < BATCH_MAX && t->nr_touches < under_way_max && accesses_take(&t->accesses, &a);
	     i++) {
		if (!has_batches || tenure_owns(t, a.ino))
			touch_one(t, &a);
		else if (wire_put_access(&batch, &a) < 0)
			accesses_drop(&t->accesses, a.ino);
	}
	if (batch.len)
		touch_batch(t, &batch);
}

static void on_timer(uv_timer_t *timer)
{
	struct fstree *t = timer->data;

	send_some(t, UNDER_WAY_MAX);
	arm(t);
}

void atime_send_all(struct fstree *t)
{
	while (t->accesses.waiting)
		send_some(t, UINT_MAX);
}

void atime_learn(struct fstree *t, struct wire_blob accesses)
{
	struct wire_access a;

	while (fileop_next_access(&accesses, &a) > 0)
		cache_put_atime(t->cache, a.ino, a.at);
}

/* ---- reads ---- */

/* Whether the session is fresh does not matter for an atime. */
static struct access *note(struct fstree *t, uint64_t ino, int open_flags)
{
	struct wire_attr attr;
	struct access *a;

	if (!t->m->conf.relatime || open_flags & O_NOATIME || uv_now(t->loop) < t->atimes_from_ms)
		return NULL;
	a = accesses_note(&t->accesses, ino, cache_get_attr(t->cache, ino, &attr) ? &attr : NULL,
			  nsec_now(), uv_now(t->loop));
	if (a)
		arm(t);
	return a;
}

void atime_note_read(struct fstree *t, uint64_t ino, int open_flags)
{
	note(t, ino, open_flags);
}

/*
 * If the kernel were told now, the first read(2) would have to ask for the attributes. An open
 * without even O_LARGEFILE is the kernel's own, for the flags of chattr(1).
 */
void atime_note_open(struct fstree *t, uint64_t ino, int open_flags)
{
	struct access *a = open_flags ? note(t, ino, open_flags) : NULL;

	if (a)
		a->is_untold = true;
}

void atime_note_close(struct fstree *t, uint64_t ino)
{
	struct access *a = accesses_find(&t->accesses, ino);

	if (!a || !a->is_untold)
		return;
	a->is_untold = false;
	lend_end_attr(t, ino);
}
