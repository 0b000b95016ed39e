/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disks/disks.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "cfsd/disks/disks_internal.h"
#include "cluster/config/config.h"
#include "cluster/config/times.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/disk/reserve.h"
#include "common/log.h"

enum { LATE_MOUNT_MS = 10000, BEHIND_MS = 10000, SLOW_MS = 5000, SIZE_STEP = 1 << 20 };

int disks_start_thread(void *(*run)(void *arg), void *arg)
{
	pthread_t thread;

	return -(pthread_create(&thread, NULL, run, arg) ?: pthread_detach(thread));
}

/* ---- the table ---- */

int disks_load(const char *state_dir, struct disks **ret_disks)
{
	struct disks *ds = calloc(1, sizeof(*ds));
	int r = ds ? disk_table_load(state_dir, &ds->table) : -ENOMEM;

	for (size_t i = 0; r > 0 && i < ds->table.nr_places; i++)
		if (!BY_ID_ADD(ds->states, ds->nr_states, ds->table.places[i].fs))
			r = -ENOMEM;
	if (r < 0) {
		log_error("disk", "%s/" DISK_TABLE_FILE " cannot be read: %s", state_dir,
			  r == -EBADMSG ?
				  "it is damaged or gone. Restore it from " DISK_TABLE_COPY :
			  r == -EPROTONOSUPPORT ? "install the newer version of CFS that wrote it" :
						  strerror(-r));
		return r;
	}
	pthread_mutex_init(&ds->lock, NULL);
	ds->changes = DATA_CHANGES_INIT;
	ds->started_ms = monotonic_ms();
	ds->is_managed = r;
	ds->health[DISK_OF_STATE].kind = disk_class_find(state_dir);
	*ret_disks = ds;
	return 0;
}

bool disks_are_managed(const struct disks *ds)
{
	return ds && ds->is_managed;
}

struct replica_place *disks_place(struct disks *ds, uint32_t fs)
{
	return BY_ID_FIND(ds->table.places, ds->table.nr_places, fs);
}

struct replica_state *disks_state(struct disks *ds, uint32_t fs)
{
	return BY_ID_FIND(ds->states, ds->nr_states, fs);
}

/* After an error the file may have either version, and a restart would follow that one. */
static void save_former_table(struct disks *ds)
{
	DISK_TABLE_SCOPE(stored);
	bool is_same = disk_table_load(ds->table.disks[DISK_OF_STATE].dir, &stored) >= 0;

	for (size_t i = 0; is_same && i < ds->table.nr_places; i++)
		is_same = disk_table_disk_of(&stored, ds->table.places[i].fs) ==
			  disk_table_disk_of(&ds->table, ds->table.places[i].fs);
	if (disk_table_save(&ds->table) == 0 || is_same)
		return;
	log_error("disk", "the disk of the state directory fails: exiting");
	_exit(1);
}

int disks_set_place(struct disks *ds, struct replica_place place)
{
	struct replica_place *p = disks_place(ds, place.fs);
	const struct replica_place former = p ? *p : (struct replica_place){ place.fs, DISK_NONE };
	int r;

	if (!p && BY_ID_ADD(ds->states, ds->nr_states, place.fs))
		p = BY_ID_ADD(ds->table.places, ds->table.nr_places, place.fs);
	if (!p)
		return -ENOMEM;
	*p = place;
	r = ds->is_managed ? disk_table_save(&ds->table) : 0;
	if (r < 0) {
		*p = former;
		save_former_table(ds);
	}
	if (p->disk == DISK_NONE && !p->old_disks) {
		BY_ID_REMOVE(ds->table.places, ds->table.nr_places, place.fs);
		BY_ID_REMOVE(ds->states, ds->nr_states, place.fs);
	}
	return r;
}

int disks_set_entry(struct disks *ds, uint32_t disk, const struct disk_entry *entry)
{
	const struct disk_entry former = ds->table.disks[disk];
	int r;

	ds->table.disks[disk] = *entry;
	r = disk_table_save(&ds->table);
	if (r < 0)
		ds->table.disks[disk] = former;
	return r;
}

/* ---- the disks ---- */

void disks_forget_failed_moves(struct disks *ds)
{
	for (size_t i = 0; i < ds->nr_states; i++) {
		ds->states[i].retry_ms = 0;
		ds->states[i].move_error = 0;
		ds->states[i].needs_other_node = false;
	}
}

void disks_set_error(struct disks *ds, uint32_t disk, int error)
{
	struct disk_health *h = &ds->health[disk];

	if (error && !h->error)
		h->failed_ms = monotonic_ms();
	if (!error != !h->error)
		disks_forget_failed_moves(ds);
	h->error = error;
	if (!error && ds->table.disks[disk].is_given_up) {
		struct disk_entry entry = ds->table.disks[disk];

		entry.is_given_up = false;
		disks_set_entry(ds, disk, &entry); /* The next probe tries again. */
	}
	if (error && (ds->move.from == disk || ds->move.to == disk))
		ds->move.is_cancelled = true;
}

void disks_get_space(struct disks *ds, uint64_t excluded, struct disk_space ret_space[DISKS_MAX])
{
	for (uint32_t i = 0; i < DISKS_MAX; i++) {
		const struct disk_entry *e = &ds->table.disks[i];
		const struct disk_health *h = &ds->health[i];

		ret_space[i] = (struct disk_space){
			.size = h->space.f_blocks * h->space.f_frsize,
			.free = h->space.f_bavail * h->space.f_frsize,
			.takes_replicas = *e->dir && !e->is_retired && !h->error &&
					  !(excluded & DISK_BIT(i)),
			.disk_class = h->kind.disk_class,
		};
	}
	for (size_t i = 0; i < ds->table.nr_places; i++) {
		const struct replica_place *p = &ds->table.places[i];

		if (p->disk == DISK_NONE)
			continue;
		ret_space[p->disk].nr_replicas++;
		ret_space[p->disk].nr_volumes += p->fs > CONFIG_VOLUME_BASE;
		if (disks_state(ds, p->fs)->is_rebuilding)
			ret_space[p->disk].free -= MIN(ret_space[p->disk].free, p->bytes);
	}
}

bool disks_measure(void *disks, struct wire_usage ret_by_class[NR_CLASSES])
{
	struct disk_space space[DISKS_MAX];
	struct disks *ds = disks;

	if (!disks_are_managed(ds))
		return false;
	LOCK_SCOPE(&ds->lock);

	disks_get_space(ds, 0, space);
	for (const struct disk_space *d = space; d < space + DISKS_MAX; d++) {
		for (enum disk_class i = 0; d->takes_replicas && i < NR_CLASSES; i++) {
			if (i != CLASS_ANY && i != d->disk_class)
				continue;
			ret_by_class[i].bytes += d->size - d->free;
			ret_by_class[i].size += d->size;
			ret_by_class[i].files++;
		}
	}
	return true;
}

void disks_follow(struct disks *ds, const struct config *c)
{
	if (!ds)
		return;
	LOCK_SCOPE(&ds->lock);

	config_set(&ds->config, c);
}

enum disk_class disks_wanted_class(const struct disks *ds, uint32_t fs)
{
	const struct config_fs *known = ds->config ? config_fs_by_id(ds->config, fs) : NULL;

	return known ? config_fs_class(known) : CLASS_ANY;
}

uint8_t disks_classes(struct disks *ds)
{
	LOCK_SCOPE(&ds->lock);
	unsigned classes = 0;

	for (uint32_t i = 0; i < DISKS_MAX; i++) {
		const struct disk_kind *kind = &ds->health[i].kind;

		if (*ds->table.disks[i].dir && !ds->table.disks[i].is_retired && kind->disk_class)
			classes |= 1U << kind->disk_class |
				   (kind->is_guessed ? CLASSES_ARE_GUESSED : 0);
	}
	return (uint8_t)classes;
}

uint64_t disks_state_hang_ms(void *disks)
{
	const struct disks *ds = disks;

	return ds ? hang_watch_waited_ms(&ds->state_watch) : 0;
}

uint64_t disks_replica_hang_ms(struct disks *ds, uint32_t fs)
{
	if (!ds)
		return 0;
	LOCK_SCOPE(&ds->lock);
	const uint32_t disk = disk_table_disk_of(&ds->table, fs);

	if (disk == DISK_OF_STATE)
		return disks_state_hang_ms(ds);
	return ds->health[disk].probe_ms ? monotonic_ms() - ds->health[disk].probe_ms : 0;
}

/* ---- opening and discarding a replica ---- */

/* 1: the disk has a directory of FS. 0, or -ENODEV. It gives the lock up meanwhile. */
static int look_for(struct disks *ds, uint32_t disk, uint32_t fs)
{
	const struct disk_entry entry = ds->table.disks[disk];
	char dir[PATH_MAX];
	bool is_there;
	int r;

	if (!*entry.dir || ds->health[disk].error || disks_has_fence(ds, fs, disk))
		return -ENODEV;
	pthread_mutex_unlock(&ds->lock);
	disk_replica_dir(&entry, fs, dir);
	r = disk_label_check(&entry);
	is_there = !r && (!access(dir, F_OK) || errno != ENOENT);
	pthread_mutex_lock(&ds->lock);
	if (r < 0 && entry.label == ds->table.disks[disk].label)
		disks_set_error(ds, disk, r);
	return r < 0 ? -ENODEV : is_there;
}

static struct replica_place place_or_none(struct disks *ds, uint32_t fs)
{
	const struct replica_place *p = disks_place(ds, fs);

	return p ? *p : (struct replica_place){ fs, DISK_NONE };
}

/* These may hang, and do not count as failed yet. */
static uint64_t slow_disks(const struct disks *ds)
{
	uint64_t slow = 0;

	for (uint32_t i = DISK_OF_STATE + 1; i < DISKS_MAX; i++)
		if (ds->health[i].probe_ms && monotonic_ms() > ds->health[i].probe_ms + SLOW_MS)
			slow |= DISK_BIT(i);
	return slow;
}

/* A table from a backup may not know where the replica is now, or take it for an unfinished copy.
 */
static uint32_t search(struct disks *ds, uint32_t fs)
{
	const struct replica_place place = place_or_none(ds, fs);
	const bool is_new = place.disk == DISK_NONE || disks_state(ds, fs)->is_rebuilding;

	for (uint32_t i = 0; i < DISKS_MAX; i++)
		if (!(is_new && (place.old_disks | slow_disks(ds)) & DISK_BIT(i)) &&
		    look_for(ds, i, fs) > 0)
			return i;
	return DISK_NONE;
}

/* A replica on a full disk reports that, and begins when there is space. */
static uint32_t choose_for_new(struct disks *ds, uint32_t fs, uint64_t excluded)
{
	struct disk_space space[DISKS_MAX];
	uint32_t disk;

	disks_get_space(ds, excluded, space);
	disk_choice_narrow(space, disks_wanted_class(ds, fs), 0);
	disk = fs > CONFIG_VOLUME_BASE ? disk_choose_for_volume(space, DISK_NONE, 0) :
					 disk_choose(space, 0);
	for (uint32_t i = 0; disk == DISK_NONE && i < DISKS_MAX; i++)
		if (space[i].takes_replicas)
			disk = i;
	return disk;
}

static int find_or_choose(struct disks *ds, uint32_t fs)
{
	struct replica_place place = place_or_none(ds, fs);
	int r = place.disk == DISK_NONE ? 0 : look_for(ds, place.disk, fs);
	uint32_t found;

	found = r ? DISK_NONE : search(ds, fs);
	/* The thread may have hung in one of these looks. */
	if (disks_own_fence(ds, fs))
		return -ENODEV;
	if (r)
		return MIN(r, 0);
	place = place_or_none(ds, fs);
	if (found == DISK_NONE && place.disk != DISK_NONE)
		return 0;
	place.disk = found != DISK_NONE ? found :
					  choose_for_new(ds, fs, place.old_disks | slow_disks(ds));
	if (place.disk == DISK_NONE)
		return -ENODEV;
	place.old_disks &= ~DISK_BIT(place.disk);
	return disks_set_place(ds, place);
}

int disks_open_replica(struct disks *ds, uint32_t fs, char ret_dir[PATH_MAX])
{
	LOCK_SCOPE(&ds->lock);
	struct replica_state *s = disks_state(ds, fs);
	int r;

	if (disks_own_fence(ds, fs))
		return -ENODEV;
	if (ds->move.fs == fs && ds->move.step == DISK_MOVE_CLOSED && !ds->move.is_cancelled)
		return -EBUSY;
	ds->move.is_cancelled |= ds->move.fs == fs;
	if (s)
		s->is_ready = false;
	r = find_or_choose(ds, fs);
	if (r < 0)
		return r;
	disk_replica_dir(&ds->table.disks[disk_table_disk_of(&ds->table, fs)], fs, ret_dir);
	return disks_state(ds, fs)->was_reported_lost;
}

int disks_assign_replica(struct disks *ds, uint32_t fs)
{
	LOCK_SCOPE(&ds->lock);
	const int r = place_or_none(ds, fs).disk == DISK_NONE ? find_or_choose(ds, fs) : 0;

	return r < 0 ? r : (int)disk_table_disk_of(&ds->table, fs);
}

uint32_t disks_find_replica(struct disks *ds, uint32_t fs, char ret_dir[PATH_MAX])
{
	LOCK_SCOPE(&ds->lock);
	const struct disk_fence *fence = disks_own_fence(ds, fs);
	const uint32_t disk = fence ? fence->disk : disk_table_disk_of(&ds->table, fs);

	disk_replica_dir(&ds->table.disks[disk], fs, ret_dir);
	return disk;
}

int disks_discard_replica(struct disks *ds, uint32_t fs)
{
	LOCK_SCOPE(&ds->lock);
	const struct replica_place *p = disks_place(ds, fs);
	struct replica_place none = { fs, DISK_NONE };

	if (!p || p->disk == DISK_NONE)
		return p != NULL;
	ds->move.is_cancelled |= ds->move.fs == fs;
	*disks_state(ds, fs) = (struct replica_state){ .fs = fs };
	if (ds->is_managed)
		none.old_disks = p->old_disks | DISK_BIT(p->disk);
	return disks_set_place(ds, none) ?: ds->is_managed;
}

bool disks_have_replica(struct disks *ds, uint32_t fs)
{
	LOCK_SCOPE(&ds->lock);

	return place_or_none(ds, fs).disk != DISK_NONE;
}

uint32_t disks_next_replica(struct disks *ds, uint32_t after)
{
	LOCK_SCOPE(&ds->lock);

	for (size_t i = 0; i < ds->table.nr_places; i++)
		if (ds->table.places[i].fs > after && ds->table.places[i].disk != DISK_NONE)
			return ds->table.places[i].fs;
	return 0;
}

/* ---- a replica in use ---- */

static void take_news(struct disks *ds, struct replica_place *p, const struct replica_news *news)
{
	struct replica_state *s = disks_state(ds, p->fs);

	s->is_ready = news->data;
	s->has_no_damage = news->has_no_damage;
	s->rate = news->rate;
	s->behind_ms = news->is_replaceable ? s->behind_ms ?: monotonic_ms() : 0;
	s->is_abandoned &= news->is_replaceable;
	if (!s->is_ready)
		return;
	s->was_reported_lost = s->is_rebuilding = false;
	if (MAX(p->bytes, news->bytes) - MIN(p->bytes, news->bytes) > p->bytes / 32 + SIZE_STEP) {
		p->bytes = news->bytes;
		ds->has_unsaved_sizes = true;
	}
}

/* The replica starts empty on another disk, and a resync fills it. */
static bool rebuild(struct disks *ds, struct replica_place place)
{
	struct disk_space space[DISKS_MAX];

	place.old_disks |= DISK_BIT(place.disk);
	disks_get_space(ds, place.old_disks, space);
	disk_choice_narrow(space, disks_wanted_class(ds, place.fs), place.bytes);
	place.disk = disk_choose(space, place.bytes);
	disks_state(ds, place.fs)->needs_other_node = place.disk == DISK_NONE;
	if (place.disk == DISK_NONE || disks_set_place(ds, place) < 0)
		return false;
	*disks_state(ds, place.fs) = (struct replica_state){ place.fs, .is_rebuilding = true };
	log_info("disk", "the replica of filesystem %u is rebuilt on %s", place.fs,
		 ds->table.disks[place.disk].dir);
	return true;
}

static enum replica_order poll_failed(struct disks *ds, const struct replica_place *p,
				      const struct replica_news *news)
{
	const bool is_retired = ds->table.disks[p->disk].is_retired;
	const uint64_t now = monotonic_ms();

	if (news->is_closed && !is_retired && now < ds->started_ms + LATE_MOUNT_MS)
		return REPLICA_AWAITED;
	disks_state(ds, p->fs)->needs_other_node = false;
	if (news->is_closed && news->is_replaceable &&
	    (is_retired || now - ds->health[p->disk].failed_ms >= news->rebuild_after_ms) &&
	    rebuild(ds, *p))
		return REPLICA_USE;
	return REPLICA_FAILED;
}

/*
 * Only a replica that is in sync moves. Another one leaves a full disk just once, because it may
 * have grown, and would then fill all disks in turn.
 */
static enum replica_order poll_behind(struct disks *ds, const struct replica_place *p,
				      bool is_closed)
{
	struct replica_state *s = disks_state(ds, p->fs);
	struct disk_space space[DISKS_MAX];

	disks_get_space(ds, p->old_disks | DISK_BIT(p->disk), space);
	if (ds->table.disks[p->disk].is_retired ||
	    (!p->old_disks && space[p->disk].free < disk_move_margin(space[p->disk].size)))
		s->is_abandoned = disk_choose(space, p->bytes) != DISK_NONE;
	if (!s->is_abandoned || !is_closed)
		return s->is_abandoned ? REPLICA_ABANDON : REPLICA_USE;
	s->is_abandoned = false;
	rebuild(ds, *p);
	return REPLICA_USE;
}

static enum replica_order poll_moving(struct disk_move *m, const struct replica_news *news)
{
	if (m->step == DISK_MOVE_STARTING && news->data)
		m->step = DISK_MOVE_COPYING;
	else if (m->step == DISK_MOVE_STARTING)
		m->is_cancelled = true;
	else if (m->step == DISK_MOVE_CLOSING && news->is_closed)
		m->step = DISK_MOVE_CLOSED;
	return m->step >= DISK_MOVE_CLOSING ? REPLICA_CLOSE : REPLICA_USE;
}

enum replica_order disks_poll_replica(struct disks *ds, uint32_t fs,
				      const struct replica_news *news)
{
	LOCK_SCOPE(&ds->lock);
	struct replica_place *p = disks_place(ds, fs);
	const bool is_moving = ds->move.fs == fs && !ds->move.is_cancelled;

	if (disks_own_fence(ds, fs))
		return REPLICA_CUT_OFF;
	if (!p || p->disk == DISK_NONE)
		return REPLICA_USE;
	if (disks_state(ds, fs)->cut_off_ms && !news->is_closed)
		return REPLICA_CUT_OFF;
	disks_state(ds, fs)->cut_off_ms = 0;
	take_news(ds, p, news);
	if (news->data)
		news->data->changes = is_moving ? &ds->changes : NULL;
	if (ds->health[p->disk].error || disks_has_fence(ds, fs, p->disk))
		return poll_failed(ds, p, news);
	if (ds->move.fs != fs && news->is_replaceable &&
	    monotonic_ms() >= disks_state(ds, fs)->behind_ms + BEHIND_MS)
		return poll_behind(ds, p, news->is_closed);
	return is_moving ? poll_moving(&ds->move, news) : REPLICA_USE;
}

void disks_note_reported_lost(struct disks *ds, uint32_t fs)
{
	LOCK_SCOPE(&ds->lock);

	disks_state(ds, fs)->was_reported_lost = true;
}

/* ---- a disk that hangs, or is given up ---- */

/* The disk may have returned while cfsd was stopped, so the order waits for a failed probe. */
static bool is_given_up(const struct disks *ds, uint32_t fs)
{
	const uint32_t disk = disk_table_disk_of(&ds->table, fs);

	return ds->table.disks[disk].is_given_up && ds->health[disk].error;
}

bool disks_is_given_up(struct disks *ds, uint32_t fs)
{
	LOCK_SCOPE(&ds->lock);

	return is_given_up(ds, fs);
}

bool disks_is_written_off(struct disks *ds, uint32_t fs)
{
	LOCK_SCOPE(&ds->lock);
	const uint32_t disk = disk_table_disk_of(&ds->table, fs);

	return ds->table.disks[disk].is_retired && ds->health[disk].error;
}

bool disks_cut_off(struct disks *ds, uint32_t fs, bool is_last)
{
	LOCK_SCOPE(&ds->lock);
	const struct disk_health *h = &ds->health[disk_table_disk_of(&ds->table, fs)];
	struct replica_state *s = disks_state(ds, fs);

	if (!s || (!is_given_up(ds, fs) && (is_last || h->error != -ETIMEDOUT)))
		return false;
	ds->has_cut_off = s->was_reported_lost = true;
	s->is_ready = false;
	s->cut_off_ms = s->cut_off_ms ?: monotonic_ms();
	return monotonic_ms() >= s->cut_off_ms + TIME_STALE_MS + TIME_LATE_MS;
}

bool disks_is_cut_off(struct disks *ds, uint32_t fs)
{
	if (!ds || !ds->has_cut_off)
		return false;
	LOCK_SCOPE(&ds->lock);

	return disks_own_fence(ds, fs) || (disks_state(ds, fs) && disks_state(ds, fs)->cut_off_ms);
}
