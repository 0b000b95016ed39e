/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A sync has four steps: it waits for the stores into mapped files that the kernel has sent, looks
 * whether anybody waits for it, syncs all trees, and decides whether to report a loss.
 *
 * Nobody waits if the kernel's flusher has written the block. Without the second step, every busy
 * mount would make all replicas sync twice a minute or more.
 *
 * The kernel reports a marked loss by itself (loss_mark.h), but perhaps only to another user than
 * root. So the WRITE fails as well for a caller who can be seen and has not been told. The kernel
 * gives that error to the next syncfs(2), which makes it the substitute for a mark that has failed.
 */
#include "fuse/device_sync.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/worker.h"
#include "fuse/kernel/syncers.h"
#include "fuse/ops/loss_mark.h"
#include "fuse/ops/settle.h"
#include "fuse/request/kernel_wait.h"

/* A mount that has been quiet for so long syncs in any case, so that later calls need no server. */
enum { QUIET_MS = 300000 };

struct device_sync {
	struct mount *m;
	struct syncdev *dev;
	struct loss_mark *mark;
	int device;
	dev_t number;
	struct worker *worker; /* It looks at /proc. */
	bool sees_callers, is_freed;
	atomic_bool stops_looking;
	bool may_have_callers; /* the worker's results */
	struct syncers syncers;
	uint64_t nr_changes; /* of all trees */
	uint64_t changed_ms; /* of the WRITE that first found that many */
	uint64_t nr_signalled; /* settle_losses() at the last WRITE that failed for a loss */
	void (*ended)(void *mount);
};

static void judge_losses(void *arg)
{
	struct device_sync *s = arg;
	const struct syncers *who = &s->syncers;
	uint64_t nr_losses = settle_losses(s->m);
	bool is_news = settle_has_untold_loss(s->m, who->has_root);
	const bool is_heard = who->has_root || who->has_user, has_user = who->has_user;

	if (!is_heard)
		is_news &= loss_mark_has_failed(s->mark) && s->nr_signalled != nr_losses;
	if (is_news)
		s->nr_signalled = nr_losses;
	syncdev_synced(s->dev, is_news ? -EIO : 0);
	/* Only one caller gets the error, so root has it for certain only if it is alone. */
	if (is_heard)
		settle_note_told(s->m, !has_user);
}

static void find_callers(void *arg)
{
	struct device_sync *s = arg;

	s->syncers = syncers_find(s->number);
	worker_back_surely(s->worker, judge_losses, s);
}

static void on_marked(void *ctx)
{
	struct device_sync *s = ctx;
	int r = worker_do(s->worker, find_callers, s);

	if (r < 0)
		syncdev_synced(s->dev, r);
}

static void on_trees_synced(void *ctx, int status)
{
	struct device_sync *s = ctx;

	if (!status && !s->ended && settle_has_untold_loss(s->m, true))
		loss_mark_await(s->mark, on_marked, s);
	else
		syncdev_synced(s->dev, status);
}

static void sync_for_callers(void *arg)
{
	struct device_sync *s = arg;
	int r;

	if (s->ended || s->is_freed)
		return;
	r = s->may_have_callers ? settle_sync(s->m, on_trees_synced, s) : 0;
	if (!s->may_have_callers || r < 0)
		syncdev_synced(s->dev, r);
}

static void look_for_callers(void *arg)
{
	struct device_sync *s = arg;

	s->may_have_callers = syncers_may_exist(&s->stops_looking);
	worker_back_surely(s->worker, sync_for_callers, s);
}

static bool is_quiet(struct device_sync *s)
{
	uint64_t nr_changes = 0, now_ms = uv_now(s->m->loop);

	for (const struct fstree *t = s->m->trees; t; t = t->next)
		nr_changes += t->nr_changes;
	if (nr_changes != s->nr_changes)
		s->changed_ms = now_ms;
	s->nr_changes = nr_changes;
	return settle_has_unsynced(s->m) && now_ms >= s->changed_ms + QUIET_MS;
}

static void on_stores_sent(void *ctx, int status)
{
	struct device_sync *s = ctx;

	s->may_have_callers = true;
	if (status < 0 || !(settle_has_unsynced(s->m) || settle_has_untold_loss(s->m, true)))
		syncdev_synced(s->dev, status);
	else if (!s->sees_callers || is_quiet(s) || worker_do(s->worker, look_for_callers, s) < 0)
		sync_for_callers(s);
}

static void begin(void *ctx)
{
	struct device_sync *s = ctx;
	int r = kernel_wait_stores(s->m->top, on_stores_sent, s);

	s->stops_looking = false;
	if (r < 0)
		syncdev_synced(s->dev, r);
}

/* The flusher does not write twice in so short a time, and a caller must not wait for the look. */
static void hurry(void *ctx)
{
	struct device_sync *s = ctx;

	s->stops_looking = true;
}

int device_sync_new(struct mount *m, struct syncdev_conf conf, struct device_sync **ret_sync)
{
	struct device_sync *s = malloc(sizeof(*s));
	struct stat st;
	int r;

	if (!s) {
		close(conf.device);
		return -ENOMEM;
	}
	*s = (struct device_sync){ .m = m, .device = conf.device };
	conf.sync = begin;
	conf.hurry = hurry;
	conf.ctx = s;
	s->sees_callers = syncers_are_visible();
	r = fstat(conf.device, &st) < 0 ? -errno : worker_new(m->loop, &s->worker);
	if (r == 0) {
		s->number = st.st_rdev;
		s->mark = loss_mark_new(m, s->number, &conf.kept->loss_mark_is_due);
		r = s->mark ? syncdev_new(&conf, &s->dev) : -ENOMEM;
	}
	if (r < 0) {
		device_sync_free(s);
		return r;
	}
	*ret_sync = s;
	return 0;
}

static void on_ended(void *ctx)
{
	struct device_sync *s = ctx;

	s->ended(s->m);
}

void device_sync_end(struct device_sync *s, void (*done)(void *mount))
{
	s->ended = done;
	hurry(s);
	syncdev_end(s->dev, channel_is_unmounted(s->m->channel), on_ended);
}

void device_sync_free(struct device_sync *s)
{
	if (!s)
		return;
	s->stops_looking = s->is_freed = true;
	worker_free(s->worker);
	loss_mark_free(s->mark);
	syncdev_free(s->dev);
	close(s->device);
	free(s);
}
