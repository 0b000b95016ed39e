/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A thread for each disk measures and tests it. It may wait for that disk for ever. */
#include <errno.h>
#include <uv.h>

#include "cfsd/disk/disk_probe.h"
#include "cfsd/disks/disks_internal.h"
#include "common/cleanup.h"
#include "common/clock.h"

enum { LOOK_MS = 1000, LOOKS_PER_WRITE = 5 };

struct watcher {
	struct disks *ds;
	uint32_t disk;
	uint64_t number;
	struct disk_entry entry;
};

static int probe(const struct disk_entry *e, bool writes, struct statvfs *ret_space)
{
	int r = disk_label_check(e);

	if (!r && statvfs(e->dir, ret_space) < 0)
		r = -errno;
	/* The state directory fails only with the whole node (cluster/lease/withdrawal.h). */
	if (!e->label || r == -ENOMEM || r == -EMFILE || r == -ENFILE)
		return 0;
	return r || !writes ? r : disk_probe_error(e->dir);
}

/* False: the disk has been removed, or has a new watcher. */
static bool look(const struct watcher *w, bool writes)
{
	LOCK_SCOPE(&w->ds->lock);
	struct disk_health *h = &w->ds->health[w->disk];
	struct statvfs space = h->space;
	struct disk_kind kind = h->kind;
	int r;

	if (h->watcher != w->number)
		return false;
	writes |= h->error || w->ds->table.disks[w->disk].is_given_up;
	h->probe_ms = monotonic_ms();
	pthread_mutex_unlock(&w->ds->lock);
	r = probe(&w->entry, writes, &space);
	/* One failed access is not a failed disk. */
	if (r < 0)
		r = probe(&w->entry, true, &space);
	if (!r && !kind.disk_class)
		kind = disk_class_find(w->entry.dir);
	pthread_mutex_lock(&w->ds->lock);
	if (h->watcher != w->number)
		return false;
	h->probe_ms = 0;
	h->space = space;
	if (!h->kind.disk_class)
		h->kind = kind;
	disks_set_error(w->ds, w->disk, r);
	return true;
}

static void *run(void *arg)
{
	_cleanup_free_ struct watcher *w = arg;

	for (unsigned i = 1; look(w, i % LOOKS_PER_WRITE == 0); i++)
		uv_sleep(LOOK_MS);
	return NULL;
}

int disk_watcher_start(struct disks *ds, uint32_t disk)
{
	struct watcher *w = malloc(sizeof(*w));
	int r;

	if (!w)
		return -ENOMEM;
	ds->health[disk].watcher = ++ds->last_watcher;
	*w = (struct watcher){ ds, disk, ds->last_watcher, ds->table.disks[disk] };
	r = disks_start_thread(run, w);
	if (r < 0)
		free(w);
	return r;
}
