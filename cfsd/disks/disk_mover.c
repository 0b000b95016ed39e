/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One thread moves replicas between the disks, deletes old copies, and releases emptied disks. It
 * holds the lock except where it uses a disk or sleeps.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <uv.h>

#include "cfsd/disk/disk_probe.h"
#include "cfsd/disks/disks_internal.h"
#include "cfsd/disks/replica_copy.h"
#include "cfsd/store/store.h"
#include "cluster/config/config.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/disk/reserve.h"
#include "common/fault.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "common/log.h"
#include "common/text_file.h"

enum {
	LOOK_MS = 500,
	STEP_MS = 10,
	RETRY_MS = 600000,
	CLOSE_WAIT_MS = 60000,
	SETTLE_MS = 1200, /* until the watchers have measured the space again */
	BALANCE_RATE = 50 << 20,
	PACE_BYTES = 2 << 20,
	/* The replica is closed when so little is left to copy, or after so many passes. */
	LAST_PASS_BYTES = 16 << 20,
	PASSES_MAX = 10,
};

static void sleep_unlocked(struct disks *ds, unsigned ms)
{
	pthread_mutex_unlock(&ds->lock);
	uv_sleep(ms);
	pthread_mutex_lock(&ds->lock);
}

static void dir_with_suffix(const struct disk_entry *disk, uint32_t fs, const char *suffix,
			    char ret_dir[PATH_MAX])
{
	disk_replica_dir(disk, fs, ret_dir);
	snprintf(ret_dir + strlen(ret_dir), PATH_MAX - strlen(ret_dir), "%s", suffix);
}

/* ---- the copy, without the lock ---- */

struct job {
	struct disks *ds;
	uint32_t fs;
	struct disk_entry from, to;
	struct replica_copy copy;
	bool is_paced;
	uint64_t paced_ms, paced_bytes; /* copied since then, and not yet waited for */
};

/* With the lock. The rate may change at any time. */
static bool is_ahead(const struct job *j)
{
	uint64_t rate = disks_state(j->ds, j->fs)->rate;

	if (!rate && !j->ds->table.disks[j->ds->move.from].is_retired)
		rate = BALANCE_RATE;
	return j->is_paced && rate && monotonic_ms() - j->paced_ms < j->paced_bytes * 1000 / rate;
}

static int pace(void *ctx, uint64_t bytes)
{
	struct job *j = ctx;
	struct disk_move *m = &j->ds->move;
	struct statvfs st;

	if (fstatvfs(j->copy.target, &st) < 0)
		return -errno;
	if (st.f_bavail * st.f_frsize < disk_move_margin(st.f_blocks * st.f_frsize) ||
	    st.f_favail < st.f_files / 20)
		return -ENOSPC;
	LOCK_SCOPE(&j->ds->lock);

	if (j->paced_bytes >= PACE_BYTES) {
		while (!m->is_cancelled && is_ahead(j))
			sleep_unlocked(j->ds, STEP_MS);
		j->paced_ms = monotonic_ms();
		j->paced_bytes = 0;
	}
	j->paced_bytes += bytes;
	m->copied += bytes;
	return m->is_cancelled ? -ECANCELED : 0;
}

/* Asks the replica's thread for STEP, and waits for its answer. */
static int ask_replica(struct disks *ds, enum disk_move_step step)
{
	LOCK_SCOPE(&ds->lock);
	const uint64_t end_ms = monotonic_ms() + CLOSE_WAIT_MS;

	ds->move.step = step;
	while (ds->move.step == step && !ds->move.is_cancelled && monotonic_ms() < end_ms)
		sleep_unlocked(ds, STEP_MS);
	ds->move.is_cancelled |= ds->move.step == step;
	return ds->move.is_cancelled ? -ECANCELED : 0;
}

static int copy_while_open(struct job *j)
{
	int r = ask_replica(j->ds, DISK_MOVE_STARTING);

	j->is_paced = true;
	j->paced_ms = monotonic_ms();
	if (!r)
		r = replica_copy_all(&j->copy) ?: fault_hit(FAULT_disk_move_copied);
	/* The later passes have to outrun the writers. */
	j->is_paced = false;
	for (unsigned pass = 0; !r && pass < PASSES_MAX; pass++) {
		r = replica_copy_changes(&j->copy, false);
		if (data_changes_bytes(j->copy.changes) <= LAST_PASS_BYTES)
			break;
	}
	return r;
}

static int copy_replica(struct job *j)
{
	char source[PATH_MAX], unfinished[PATH_MAX], target[PATH_MAX];
	int r;

	disk_replica_dir(&j->from, j->fs, source);
	disk_replica_dir(&j->to, j->fs, target);
	dir_with_suffix(&j->to, j->fs, ".new", unfinished);
	r = replica_copy_begin(&j->copy, source, unfinished);
	if (!r)
		r = copy_while_open(j) ?: ask_replica(j->ds, DISK_MOVE_CLOSING);
	if (!r)
		r = replica_copy_changes(&j->copy, true) ?: disk_label_check(&j->to);
	replica_copy_end(&j->copy);
	if (!r && rename(unfinished, target) < 0)
		r = -errno;
	if (!r)
		r = file_sync_dir(PATH_JOIN(j->to.dir, "fs"));
	return r ?: fault_hit(FAULT_disk_move_renamed);
}

/* A copy that the table does not know is never overwritten. */
static int prepare(const struct job *j, uint64_t *ret_bytes)
{
	char dir[PATH_MAX];

	disk_replica_dir(&j->to, j->fs, dir);
	if (!access(dir, F_OK))
		return -EEXIST;
	disk_replica_dir(&j->from, j->fs, dir);
	return disk_label_check(&j->to) ?: replica_measure(dir, ret_bytes);
}

/* ---- a move ---- */

static int commit(struct disks *ds)
{
	struct replica_place place = *disks_place(ds, ds->move.fs);

	place.disk = ds->move.to;
	place.old_disks = (place.old_disks | DISK_BIT(ds->move.from)) & ~DISK_BIT(place.disk);
	return ds->move.is_cancelled ? -ECANCELED : disks_set_place(ds, place);
}

static int run_job(struct disks *ds, struct job *j)
{
	struct disk_space space[DISKS_MAX];
	struct disk_move *m = &ds->move;
	struct replica_place place;
	uint64_t bytes = 0;
	int r;

	pthread_mutex_unlock(&ds->lock);
	r = prepare(j, &bytes);
	pthread_mutex_lock(&ds->lock);
	if (r < 0 || m->is_cancelled)
		return m->is_cancelled ? -ECANCELED : r;
	m->total = bytes;
	disks_get_space(ds, ~DISK_BIT(m->to), space);
	if (disk_choose(space, bytes) == DISK_NONE)
		return -ENOSPC;
	place = *disks_place(ds, m->fs);
	place.old_disks |= DISK_BIT(m->to);
	r = disks_set_place(ds, place);
	if (r < 0)
		return r;
	pthread_mutex_unlock(&ds->lock);
	data_changes_reset(&ds->changes, true);
	r = copy_replica(j);
	data_changes_reset(&ds->changes, false);
	pthread_mutex_lock(&ds->lock);
	return r ?: commit(ds);
}

static void move(struct disks *ds, struct replica_place place, uint32_t to)
{
	struct job j = { ds, place.fs, ds->table.disks[place.disk], ds->table.disks[to] };
	const uint64_t space_there = ds->health[to].space.f_bavail * ds->health[to].space.f_frsize;
	struct replica_state *s;
	int r;

	j.copy = (struct replica_copy){ pace, &j, &ds->changes };
	ds->move = (struct disk_move){ place.fs, place.disk, to, .total = place.bytes };
	log_info("disk", "the replica of filesystem %u moves from %s to %s", j.fs, j.from.dir,
		 j.to.dir);
	r = run_job(ds, &j);
	if (!r)
		fault_hit(FAULT_disk_move_committed);
	else
		log_warn("disk", "the replica of filesystem %u stays on %s: %s", j.fs, j.from.dir,
			 disk_error_text(r));
	s = disks_state(ds, place.fs);
	if (r < 0 && !ds->move.is_cancelled) {
		s->retry_ms = monotonic_ms() + RETRY_MS;
		s->move_error = r == -ENOSPC ? 0 : r;
		s->needed_bytes = MAX(ds->move.total, space_there);
	}
	ds->move = (struct disk_move){ 0 };
}

/* Where the replica should go now, or DISK_NONE. */
static uint32_t choose_target(struct disks *ds, const struct disk_space space[DISKS_MAX],
			      const struct replica_place *p)
{
	struct replica_state *s = disks_state(ds, p->fs);
	const bool is_retired = ds->table.disks[p->disk].is_retired;
	const enum disk_class wanted = disks_wanted_class(ds, p->fs);
	const bool has_class = wanted && space[p->disk].disk_class == wanted;
	struct disk_space allowed[DISKS_MAX];
	bool must_leave;
	uint64_t bytes;
	uint32_t to;

	if (monotonic_ms() >= s->retry_ms) {
		s->move_error = 0;
		s->needed_bytes = 0;
	}
	for (uint32_t i = 0; i < DISKS_MAX; i++) {
		allowed[i] = space[i];
		allowed[i].takes_replicas &= !(p->old_disks & DISK_BIT(i)) &&
					     (is_retired || !has_class ||
					      space[i].disk_class == wanted);
	}
	/* The size of a filesystem includes its spread data, so only a try shows what fits. */
	bytes = is_retired && p->fs < CONFIG_VOLUME_BASE ? s->needed_bytes :
							   MAX(p->bytes, s->needed_bytes);
	must_leave = (disk_choice_narrow(allowed, wanted, bytes) && !has_class) || is_retired;
	if (p->fs > CONFIG_VOLUME_BASE)
		to = disk_choose_for_volume(allowed, must_leave ? DISK_NONE : p->disk, bytes);
	else if (must_leave)
		to = disk_choose(allowed, bytes);
	else
		to = disk_choose_emptier(allowed, p->disk, bytes);
	s->needs_other_node = is_retired && !s->move_error &&
			      disk_choose(space, bytes) == DISK_NONE;
	return s->is_ready && !s->move_error ? to : DISK_NONE;
}

/* The largest goes first, since smaller ones could take the only space that it fits into. */
static bool move_one(struct disks *ds)
{
	struct replica_place largest = { 0 };
	uint32_t target = DISK_NONE;
	struct disk_space space[DISKS_MAX];

	disks_get_space(ds, 0, space);
	for (size_t i = 0; i < ds->table.nr_places; i++) {
		const struct replica_place *p = &ds->table.places[i];
		const bool is_usable = p->disk != DISK_NONE && !ds->health[p->disk].error;
		const uint32_t to = is_usable ? choose_target(ds, space, p) : DISK_NONE;

		if (to != DISK_NONE && p->bytes >= largest.bytes) {
			largest = *p;
			target = to;
		}
	}
	if (target != DISK_NONE)
		move(ds, largest, target);
	return target != DISK_NONE;
}

/* ---- old copies and emptied disks ---- */

static int delete_copy(const struct disk_entry *disk, uint32_t fs)
{
	char dir[PATH_MAX], old[PATH_MAX], unfinished[PATH_MAX];
	int r = disk_label_check(disk);

	disk_replica_dir(disk, fs, dir);
	dir_with_suffix(disk, fs, ".old", old);
	dir_with_suffix(disk, fs, ".new", unfinished);
	if (!r)
		r = file_remove_tree(unfinished) ?: store_give_up_disk(dir);
	if (!r)
		r = file_remove_tree(old);
	return r ?: file_sync_dir(PATH_JOIN(disk->dir, "fs"));
}

static bool has_replicas(const struct disks *ds, uint32_t disk)
{
	for (size_t i = 0; i < ds->table.nr_places; i++)
		if (ds->table.places[i].disk == disk)
			return true;
	return false;
}

/* A failed disk keeps its copy, if its removal does not wait for it to return. */
static bool drop_old_copy(struct disks *ds, uint32_t fs, uint32_t disk)
{
	const struct disk_entry entry = ds->table.disks[disk];
	struct replica_place place;
	int r = entry.is_retired && !has_replicas(ds, disk) ? 0 : ds->health[disk].error;

	if (disks_has_fence(ds, fs, disk))
		return false;
	if (*entry.dir && !ds->health[disk].error) {
		pthread_mutex_unlock(&ds->lock);
		r = delete_copy(&entry, fs);
		pthread_mutex_lock(&ds->lock);
	}
	place = *disks_place(ds, fs);
	place.old_disks &= ~DISK_BIT(disk);
	return !r && !disks_set_place(ds, place);
}

static bool drop_one_old_copy(struct disks *ds)
{
	for (size_t i = 0; i < ds->table.nr_places; i++) {
		const struct replica_place p = ds->table.places[i];
		const struct replica_state *s = disks_state(ds, p.fs);
		/* Other nodes have the data, and the old copy keeps a rebuild off its disk. */
		const bool is_in_the_way = p.disk != DISK_NONE && ds->health[p.disk].error &&
					   s->needs_other_node && s->behind_ms;

		if (p.disk != DISK_NONE && !is_in_the_way &&
		    (!s->is_ready || !s->has_no_damage || ds->health[p.disk].error))
			continue;
		for (uint32_t disk = 0; disk < DISKS_MAX; disk++)
			if (p.old_disks & DISK_BIT(disk) && drop_old_copy(ds, p.fs, disk))
				return true;
	}
	return false;
}

static bool is_emptied(const struct disks *ds, uint32_t disk)
{
	for (size_t i = 0; i < ds->table.nr_places; i++)
		if (ds->table.places[i].old_disks & DISK_BIT(disk))
			return false;
	return ds->table.disks[disk].is_retired && !has_replicas(ds, disk);
}

/* The disk leaves the table last, since `cfs disk remove` then says that it can be unmounted. */
static void release(struct disks *ds, uint32_t disk)
{
	const struct disk_entry entry = ds->table.disks[disk];
	struct disk_health *h = &ds->health[disk];

	if (!h->error && h->probe_ms)
		return;
	h->watcher = 0;
	if (!h->error) {
		pthread_mutex_unlock(&ds->lock);
		if (!disk_label_check(&entry) &&
		    (!unlink(PATH_JOIN(entry.dir, DISK_PROBE_FILE)) || errno == ENOENT) &&
		    (!unlink(PATH_JOIN(entry.dir, DISK_CLASS_FILE)) || errno == ENOENT) &&
		    !rmdir(PATH_JOIN(entry.dir, "fs")) &&
		    !unlink(PATH_JOIN(entry.dir, DISK_LABEL_FILE)))
			file_sync_dir(entry.dir);
		pthread_mutex_lock(&ds->lock);
	}
	if (!is_emptied(ds, disk) || disks_set_entry(ds, disk, &(struct disk_entry){ 0 }) < 0)
		return;
	*h = (struct disk_health){ 0 };
	log_info("disk", "the disk %s is removed", entry.dir);
}

static void *run(void *arg)
{
	struct disks *ds = arg;
	LOCK_SCOPE(&ds->lock);

	for (bool has_worked = true;;) {
		sleep_unlocked(ds, has_worked ? SETTLE_MS : LOOK_MS);
		if (ds->has_unsaved_sizes)
			ds->has_unsaved_sizes = disk_table_save(&ds->table) < 0;
		for (has_worked = false; drop_one_old_copy(ds);)
			has_worked = true;
		for (uint32_t disk = DISK_OF_STATE + 1; disk < DISKS_MAX; disk++)
			if (is_emptied(ds, disk))
				release(ds, disk);
		has_worked = has_worked || move_one(ds);
	}
	return NULL;
}

int disk_mover_start(struct disks *ds)
{
	return disks_start_thread(run, ds);
}
