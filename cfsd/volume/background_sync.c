/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/background_sync.h"

#include "cfsd/store/dirty.h"
#include "cfsd/volume/errand.h"
#include "cfsd/volume/loss.h"
#include "common/fault.h"

static int run(struct store *s, void *ctx)
{
	(void)ctx;
	return store_sync_in_background(s);
}

static void done(void *ctx, int status)
{
	struct volume *v = ctx;

	v->is_syncing = false;
	loss_check(v, status);
}

static bool may_sync(const struct volume *v)
{
	return v->svc->config->level >= MARKS_LEVEL && repl_copy(v->repl) == LEASE_COPY_WHOLE &&
	       !v->distrust && !v->store_broken && !v->recovering && !v->resync;
}

static void departure_synced(void *ctx, int status)
{
	struct volume *v = ctx;

	v->departure.is_syncing = false;
	loss_check(v, status);
}

/*
 * Nodes often lose power seconds apart. The first must not return with more than the others, or
 * the leader would take those for restored snapshots and report a loss.
 */
static void sync_after_departure(struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);

	if (v->departure.epoch == fs->epoch || v->departure.is_syncing)
		return;
	/* Below level 10 the configuration does not list the departed replicas. */
	if ((fs->nr_departed || fs->nr_in_sync < v->departure.nr_in_sync) &&
	    config_fs_in_sync(fs, v->svc->conf.self)) {
		if (fault_hit(FAULT_departure_sync) < 0 ||
		    errand_work(v, errand_sync_meta, departure_synced, v) < 0)
			return;
		v->departure.is_syncing = true;
	}
	v->departure.epoch = fs->epoch;
	v->departure.nr_in_sync = fs->nr_in_sync;
}

bool background_sync_is_owed(const struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);

	return fs->nr_departed && (v->departure.epoch != fs->epoch || v->departure.is_syncing);
}

void background_sync_tick(struct volume *v)
{
	struct dirty *d = store_dirty(v->store);
	uint64_t now = volume_now_ms(v);
	int r;

	if (may_sync(v))
		sync_after_departure(v);
	if (!may_sync(v) || v->is_syncing || (!dirty_enable(d) && now < v->sync_due_ms))
		return;
	v->sync_due_ms = now + d->period_ms;
	r = dirty_next_period(d);
	if (r > 0)
		v->is_syncing = errand_work(v, run, done, v) == 0;
	loss_check(v, r);
}
