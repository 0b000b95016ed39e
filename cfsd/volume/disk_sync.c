/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/disk_sync.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include <utlist.h>

#include "cfsd/store/intent_log.h"
#include "cfsd/volume/errand.h"
#include "common/cleanup.h"
#include "common/fault.h"
#include "fs/inode/inode.h"
#include "fs/objects/object.h"

struct waiter {
	struct intent_wish wish;
	bool is_object;
	void (*done)(void *ctx, int status);
	void *ctx;
	struct waiter *prev, *next;
};

/* Each waiter holds a reference to the volume, and counts among its workers. */
struct disk_syncs {
	uv_poll_t poll;
	int fd; /* an eventfd, written when a write of the log has ended */
	struct volume *v;
	struct waiter *waiters;
};

/* A synced object leaves the page cache, so that the next one reuses its pages. */
static int sync_in_worker(struct store *s, void *ctx)
{
	const struct waiter *w = ctx;
	struct data *d = store_data(s);
	int r = (w->wish.ino > INODE_ROOT ? fault_hit(FAULT_file_sync) : 0) ?:
			store_sync(s, w->wish.ino);

	if (!r && w->is_object && d->ops->uncache)
		d->ops->uncache(d, w->wish.ino, 0, OBJECT_SIZE_MAX);
	return r;
}

static void finish(void *ctx, int status)
{
	struct waiter *w = ctx;

	w->done(w->ctx, status);
	free(w);
}

/* STATUS -EAGAIN: a worker goes on with it. */
static void leave(struct disk_syncs *ds, struct waiter *w, int status)
{
	struct volume *v = ds->v;

	DL_DELETE(ds->waiters, w);
	if (!ds->waiters)
		uv_unref((uv_handle_t *)&ds->poll);
	v->nr_workers--;
	if (status != -EAGAIN || (status = errand_work(v, sync_in_worker, finish, w)) < 0)
		finish(w, status);
	volume_wake(v);
	volume_unref(v);
}

static void try_all(struct disk_syncs *ds)
{
	struct waiter *w, *next;

	DL_FOREACH_SAFE(ds->waiters, w, next) {
		int r = intent_log_try_sync(store_intent_log(ds->v->store), &w->wish, ds->fd);

		if (r != -EINPROGRESS)
			leave(ds, w, r);
	}
}

static void on_written(uv_poll_t *poll, int status, int events)
{
	struct disk_syncs *ds = poll->data;
	eventfd_t n;

	(void)status, (void)events;
	eventfd_read(ds->fd, &n);
	try_all(ds);
}

static struct disk_syncs *disk_syncs_new(struct volume *v)
{
	_cleanup_free_ struct disk_syncs *ds = calloc(1, sizeof(*ds));
	_cleanup_close_ int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);

	if (!ds || fd < 0 || uv_poll_init(v->svc->conf.loop, &ds->poll, fd) < 0)
		return NULL;
	ds->poll.data = ds;
	ds->fd = TAKE_FD(fd);
	ds->v = v;
	uv_poll_start(&ds->poll, UV_READABLE, on_written);
	return TAKE_PTR(ds);
}

int disk_sync_start(struct volume *v, uint64_t ino, void (*done)(void *ctx, int status), void *ctx)
{
	struct intent_log *log = store_intent_log(v->store);
	bool uses_log = ino && intent_log_writes_async(log);
	struct waiter *w = malloc(sizeof(*w));
	int r;

	if (!w)
		return -ENOMEM;
	*w = (struct waiter){ intent_log_wish(log, ino),
			      repl_config(v->repl)->is_data && ino > INODE_ROOT, done, ctx };
	if (uses_log && !v->disk_syncs)
		v->disk_syncs = disk_syncs_new(v);
	if (!uses_log || !v->disk_syncs) {
		r = errand_work(v, sync_in_worker, finish, w);
		if (r < 0)
			free(w);
		return r;
	}
	DL_APPEND(v->disk_syncs->waiters, w);
	uv_ref((uv_handle_t *)&v->disk_syncs->poll);
	v->refs++;
	v->nr_workers++;
	volume_wake(v);
	return 0;
}

void disk_sync_flush(struct volume *v)
{
	if (v->disk_syncs)
		try_all(v->disk_syncs);
}

static void poll_closed(uv_handle_t *h)
{
	struct disk_syncs *ds = h->data;

	close(ds->fd);
	free(ds);
}

void disk_sync_end(struct volume *v)
{
	struct disk_syncs *ds = TAKE_PTR(v->disk_syncs);

	if (!ds)
		return;
	while (ds->waiters)
		leave(ds, ds->waiters, -EAGAIN);
	uv_close((uv_handle_t *)&ds->poll, poll_closed);
}
