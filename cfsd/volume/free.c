/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Now and then, the data of what was removed, truncated or punched away is freed. */
#include "cfsd/volume/free.h"

#include "cfsd/volume/errand.h"
#include "cfsd/volume/loss.h"
#include "cfsd/volume/room_io.h"

/* Each time costs a sync: seldom, unless there is little space. */
enum { FREE_MS = 1000, FREE_SOON_MS = 50 };
#define FREE_SOON_BYTES ((uint64_t)1 << 30)
/* With less than that deleted metadata is in the way. */
#define MERGE_BELOW ((uint64_t)256 << 20)
/* It reads and writes all there is: not for a few keys, not while more are deleted, and then not for so many times as long. */
enum { MERGE_KEYS = 100, MERGE_CALM_MS = 300, MERGE_PAUSE = 5 };

/* So long they let a copy begin that waits for a store without workers. */
enum { WANTED_MS = 1000 };

static int step(struct store *s, void *ctx)
{
	(void)ctx;
	return store_free_step(s);
}

int free_step(struct volume *v, void (*done)(void *ctx, int status), void *ctx)
{
	int r = store_free_next(v->store);

	if (r <= 0)
		return r;
	r = errand_work(v, step, done, ctx);
	return r < 0 ? r : 1;
}

bool free_may_work(const struct volume *v)
{
	return !v->closed && !v->recovering && !v->resync && !v->store_broken && !v->sync_failed &&
	       (!v->wanted_ms || volume_now_ms(v) >= v->wanted_ms + WANTED_MS);
}

static void freed(void *ctx, int status)
{
	struct volume *v = ctx;

	if (!status && free_may_work(v))
		status = free_step(v, freed, v);
	v->freeing = status > 0;
	loss_check(v, status);
}

static int merge(struct store *s, void *ctx)
{
	struct meta *m = store_meta(s);

	(void)ctx;
	return m->ops->merge(m);
}

static void merged(void *ctx, int status)
{
	struct volume *v = ctx;
	uint64_t now = volume_now_ms(v);

	(void)status;
	v->freeing = false;
	v->merge_ms = now + MERGE_PAUSE * (now - v->merge_ms);
}

/*
 * LevelDB merges what is written or read, so a copy that only follows keeps what was deleted there: on a full disk for ever, since
 * nothing more is written.
 */
static void merge_deleted(struct volume *v)
{
	struct meta *m = store_meta(v->store);
	size_t deleted = m->ops->deleted ? m->ops->deleted(m) : 0;
	uint64_t now = volume_now_ms(v);

	if (deleted != v->deleted) {
		v->deleted = deleted;
		v->merge_ms = now + MERGE_CALM_MS > v->merge_ms ? now + MERGE_CALM_MS : v->merge_ms;
	}
	if (deleted < MERGE_KEYS || now < v->merge_ms || room_io_free_here(v) >= MERGE_BELOW)
		return;
	v->merge_ms = now;
	v->freeing = errand_work(v, merge, merged, v) == 0;
}

void free_removed(struct volume *v)
{
	uint64_t now = volume_now_ms(v);
	bool soon;

	if (v->freeing || !free_may_work(v))
		return;
	if (!store_has_removed(v->store)) {
		merge_deleted(v);
		return;
	}
	soon = room_io_free_here(v) < FREE_SOON_BYTES || store_has_many_cuts(v->store);
	if (now < v->freed_ms + (soon ? FREE_SOON_MS : FREE_MS))
		return;
	v->freed_ms = now;
	freed(v, 0);
}

/* ---- who needs the room ---- */

/* So long after a file lost its name, or its data was freed here, room may be on its way: others let go of it, and members
   free theirs and tell. */
enum { LATELY_MS = 2500 };

static bool was_lately(uint64_t when_ms, uint64_t now)
{
	return when_ms && now < when_ms + LATELY_MS;
}

bool free_is_under_way(const struct volume *v)
{
	const struct object_service *objects = &v->serving->objects;

	if (objects->usage.account.volumes.garbage || was_lately(objects->usage.garbage_ms, volume_now_ms(v)))
		return true;
	return v->freeing || store_has_removed(v->store) || was_lately(v->freed_ms, volume_now_ms(v));
}

bool free_is_coming(const struct volume *v)
{
	return free_is_under_way(v) || was_lately(v->serving->unnamed_ms, volume_now_ms(v));
}
