/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These waits are rare and short, so each polls by a timer, and other requests pay nothing. */
#include "fuse/request/kernel_wait.h"

#include <stdlib.h>
#include <utlist.h>

#include "common/process/handle.h"
#include "fuse/kernel/caller.h"
#include "fuse/kernel/handshake.h"
#include "fuse/state/request.h"

/* A thread that does not get a processor cannot use its answer either, so it is given long. */
enum { POLL_MS = 1, CLOSES_MS = 1000, ASLEEP_MS = 10000 };

/* The kernel holds a RELEASE back until the file's read-ahead and write-back are answered. */
enum closes_step { TAKE_QUEUE, AWAIT_IO, AWAIT_UNLOCKS };

struct kernel_wait {
	struct fstree *t;
	bool (*is_over)(struct kernel_wait *w);
	kernel_wait_done done;
	void *ctx;
	uv_timer_t timer;
	uint64_t until_ms;
	int result; /* the status when it is over */
	uint32_t thread;
	bool thread_waits;
	uint64_t mark; /* This is for caller_went_on(). */
	uint64_t ino;
	enum closes_step step;
	unsigned nr_rounds; /* of kernel_wait_stores() that have found the queue short */
	uint64_t last_serial; /* Later requests are not waited for. */
	struct kernel_wait *prev, *next;
};

static void end(struct kernel_wait *w, int status)
{
	DL_DELETE(w->t->m->kernel_waits, w);
	w->t->nr_users--;
	uv_close((uv_handle_t *)&w->timer, handle_free_owner);
	w->done(w->ctx, status);
}

static void on_timer(uv_timer_t *timer)
{
	struct kernel_wait *w = timer->data;

	if (w->is_over(w))
		end(w, w->result);
	else if (uv_now(timer->loop) >= w->until_ms)
		end(w, -ETIMEDOUT);
}

static int begin(const struct kernel_wait *what, uint32_t first_ms, uint64_t limit_ms)
{
	struct kernel_wait *w = malloc(sizeof(*w));

	if (!w)
		return -ENOMEM;
	*w = *what;
	w->until_ms = uv_now(w->t->loop) + limit_ms;
	w->t->nr_users++;
	uv_timer_init(w->t->loop, &w->timer);
	w->timer.data = w;
	uv_timer_start(&w->timer, on_timer, first_ms, POLL_MS);
	DL_APPEND(w->t->m->kernel_waits, w);
	return 0;
}

void kernel_wait_stop(struct mount *m)
{
	while (m->kernel_waits)
		end(m->kernel_waits, -ESHUTDOWN);
}

/* ---- closed files ---- */

static bool is_io(const struct request *rq)
{
	return rq->freq && rq->bytes;
}

/* The mount asks by itself only to end the locks of a closed file. */
static bool is_unlock(const struct request *rq)
{
	return !rq->freq && op_needs(rq->op.type, &rq->msg).by == OP_BY_LOCKS;
}

static bool has_request(const struct kernel_wait *w, bool (*is_kind)(const struct request *rq))
{
	const struct request *rq = w->t->m->requests;

	for (; rq && rq->serial <= w->last_serial; rq = rq->newer)
		if (rq->t == w->t && rq->ino == w->ino && is_kind(rq))
			return true;
	return false;
}

static void take_queue(struct kernel_wait *w, enum closes_step next)
{
	struct mount *m = w->t->m;

	if (m->channel)
		channel_take_queued(m->channel);
	w->last_serial = m->last_serial;
	w->step = next;
}

static bool closes_are_over(struct kernel_wait *w)
{
	if (w->step == TAKE_QUEUE)
		take_queue(w, AWAIT_IO);
	if (w->step == AWAIT_IO && !has_request(w, is_io))
		take_queue(w, AWAIT_UNLOCKS);
	return w->step == AWAIT_UNLOCKS && !has_request(w, is_unlock);
}

int kernel_wait_closes(struct fstree *t, uint64_t ino, kernel_wait_done done, void *ctx)
{
	struct kernel_wait w = {
		.t = t, .is_over = closes_are_over, .done = done, .ctx = ctx, .ino = ino
	};

	return begin(&w, 0, CLOSES_MS);
}

/* ---- stores into mapped files ---- */

static bool has_store(const struct mount *m, uint64_t last_serial)
{
	for (const struct request *rq = m->requests; rq && rq->serial <= last_serial;
	     rq = rq->newer)
		if (is_io(rq) && rq->is_store)
			return true;
	return false;
}

/*
 * The kernel holds a WRITE back while it has too many requests under way, or an earlier WRITE of
 * the same page. So each round takes the queue and waits for what came, until one has found no
 * store, or two have found few requests.
 */
static bool stores_are_over(struct kernel_wait *w)
{
	const struct mount *m = w->t->m;
	uint64_t nr_stores = m->nr_stores, nr_queued = m->last_serial;

	if (has_store(m, w->last_serial))
		return false;
	if (w->nr_rounds == 2)
		return true;
	for (const struct request *rq = m->requests; rq; rq = rq->newer)
		nr_queued -= is_io(rq);
	take_queue(w, AWAIT_IO);
	nr_queued = m->last_serial - nr_queued;
	w->nr_rounds += nr_queued < HANDSHAKE_BACKGROUND_MAX;
	return nr_queued < HANDSHAKE_BACKGROUND_MAX && nr_stores == m->nr_stores &&
	       !has_store(m, w->last_serial);
}

int kernel_wait_stores(struct fstree *t, kernel_wait_done done, void *ctx)
{
	struct kernel_wait w = { .t = t, .is_over = stores_are_over, .done = done, .ctx = ctx };

	return begin(&w, 0, INT64_MAX);
}

/* ---- callers ---- */

static bool is_asleep(struct kernel_wait *w)
{
	return caller_system_call(w->thread, &(struct caller_call){ 0 }) != -EAGAIN;
}

int kernel_wait_asleep(struct fstree *t, uint32_t thread, kernel_wait_done done, void *ctx)
{
	struct kernel_wait w = {
		.t = t, .is_over = is_asleep, .done = done, .ctx = ctx, .thread = thread
	};

	return begin(&w, POLL_MS, ASLEEP_MS);
}

/* A thread that has submitted asynchronous I/O need never sleep. */
static bool has_write_call(struct kernel_wait *w)
{
	bool went_on = !w->thread_waits && caller_went_on(w->thread, false, &w->mark);

	w->result = caller_write_call(w->thread_waits ? NULL : &w->t->call_reader, w->thread);
	return w->result != -EBUSY && (w->result != -EAGAIN || went_on);
}

int kernel_wait_write_call(struct fstree *t, uint32_t thread, bool waits, kernel_wait_done done,
			   void *ctx)
{
	struct kernel_wait w = {
		.t = t, .is_over = has_write_call, .done = done, .ctx = ctx, .thread = thread
	};

	w.thread_waits = waits;
	return begin(&w, 0, ASLEEP_MS);
}
