/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A sync has three steps: it waits for the stores into mapped files that the kernel has sent, syncs
 * all trees, and decides whether to report a loss.
 *
 * The kernel keeps the error of a WRITE for the next syncfs(2), but also drops it at a remount, and
 * logs each one. So a loss fails one WRITE whoever has caused that, and further ones only for a
 * caller who can be seen and has not been told.
 */
#include "fuse/ops/device_sync.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/worker.h"
#include "fuse/kernel/syncers.h"
#include "fuse/ops/settle.h"
#include "fuse/request/kernel_wait.h"

struct device_sync {
	struct mount *m;
	struct syncdev *dev;
	int device;
	dev_t number;
	struct worker *worker; /* NULL until there is a loss */
	struct syncers syncers; /* the worker's result */
	uint64_t nr_signalled; /* settle_losses() at the last WRITE that failed for a loss */
	void (*ended)(void *mount);
};

static void judge_losses(void *arg)
{
	struct device_sync *s = arg;
	const struct syncers *who = &s->syncers;
	uint64_t nr_losses = settle_losses(s->m);
	bool is_news = settle_has_untold_loss(s->m, who->has_root);

	if (who->has_root || who->has_user)
		/* Only one caller gets the error, so root has it for certain only if it is alone.
		 */
		settle_note_told(s->m, !who->has_user);
	else
		is_news &= s->nr_signalled != nr_losses;
	if (is_news)
		s->nr_signalled = nr_losses;
	syncdev_synced(s->dev, is_news ? -EIO : 0);
}

static void find_callers(void *arg)
{
	struct device_sync *s = arg;

	s->syncers = syncers_find(s->number);
	while (worker_back(s->worker, judge_losses, s) < 0)
		sleep(1);
}

static void on_trees_synced(void *ctx, int status)
{
	struct device_sync *s = ctx;

	if (!status && !s->ended && settle_has_untold_loss(s->m, true)) {
		status = s->worker ? 0 : worker_new(s->m->loop, &s->worker);
		if (!status)
			status = worker_do(s->worker, find_callers, s);
		if (!status)
			return;
	}
	syncdev_synced(s->dev, status);
}

static void on_stores_sent(void *ctx, int status)
{
	struct device_sync *s = ctx;

	if (!status)
		status = settle_sync(s->m, on_trees_synced, s);
	if (status < 0)
		syncdev_synced(s->dev, status);
}

static void begin(void *ctx)
{
	struct device_sync *s = ctx;
	int r = kernel_wait_stores(s->m->top, on_stores_sent, s);

	if (r < 0)
		syncdev_synced(s->dev, r);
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
	conf.ctx = s;
	r = fstat(conf.device, &st) < 0 ? -errno : 0;
	if (r == 0) {
		s->number = st.st_rdev;
		r = syncdev_new(&conf, &s->dev);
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
	syncdev_end(s->dev, channel_is_unmounted(s->m->channel), on_ended);
}

void device_sync_free(struct device_sync *s)
{
	if (!s)
		return;
	worker_free(s->worker);
	syncdev_free(s->dev);
	close(s->device);
	free(s);
}
