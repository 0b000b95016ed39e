/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/sweep.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/objects/grace.h"
#include "cfsd/objects/job.h"
#include "cfsd/volume/data_loss.h"
#include "cluster/config/config_spread.h"
#include "cluster/config/config_tier.h"
#include "cluster/config/junction.h"
#include "common/bytes.h"
#include "fs/objects/catalog.h"

enum {
	FIRST_MS = 3600000,
	RETRY_MS = 600000,
	DAY_MS = 86400000,
};

static bool may_sweep(const struct config_tier *t)
{
	return !t->is_read_only && !t->removal;
}

/* Changes with the settings that make a sweep keep objects. */
static uint64_t sum_graces(const struct config *c)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < c->nr_tiers; i++)
		if (may_sweep(&c->tiers[i]))
			sum += (uint64_t)config_tier_grace_s(&c->tiers[i]) + 1;
	return sum;
}

/* The data volumes in order, then the stripe sets, and then the tiers. 0 at the end. */
static uint32_t next_place(const struct volume *v, uint32_t after)
{
	const struct config *c = v->svc->config;
	struct stripe set = { after };

	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].is_data && !c->fs[i].stripe && c->fs[i].id > after)
			return c->fs[i].id;
	if (config_stripe_next(c, &set))
		return set.id;
	for (size_t i = 0; v->svc->conf.tiers && i < c->nr_tiers; i++)
		if ((c->tiers[i].id | PLACE_TIER) > after && may_sweep(&c->tiers[i]))
			return c->tiers[i].id | PLACE_TIER;
	return 0;
}

/* The next name is the first of filesystem FS, or of a later one. */
static void skip_to(struct sweep *s, uint32_t fs)
{
	snprintf(s->after.text, sizeof(s->after.text), "%08" PRIx32, fs);
}

static void leave_place(struct volume *v, struct sweep *s)
{
	s->place = next_place(v, s->place);
	skip_to(s, v->fs);
	if (!s->place && s->has_failed)
		s->due_ms = MIN(s->due_ms, volume_now_ms(v) + RETRY_MS);
}

/* Could a row still come to name it? */
static bool is_being_written(const struct serving *s, const struct wire_object *o)
{
	for (size_t i = 0; i < MOVER_JOBS; i++)
		if (object_is_same(&s->objects.mover.jobs[i].object, o))
			return true;
	for (size_t i = 0; i < RELOCATION_JOBS; i++)
		if (object_is_same(&s->objects.relocation.jobs[i].to, o))
			return true;
	for (size_t i = 0; i < REPACK_JOBS; i++)
		if (object_is_same(&s->objects.repack.jobs[i].to, o))
			return true;
	for (size_t i = 0; i < PACK_JOBS; i++)
		if (object_is_same(&s->objects.packer.jobs[i].object, o))
			return true;
	return tenure_alive(&s->tenures, o->writer);
}

/*
 * A primary that has been replaced would take its successor's objects for garbage. It cannot make
 * that durable, so it deletes none.
 */
static int check_object(struct volume *v, struct map_edit *e, struct wire_object o)
{
	struct catalog_entry entry;
	int r = catalog_load(&e->keys.view, &o, &entry);

	if (r ? r != -ENOENT : entry.object.copy == o.copy)
		return r;
	o.place = v->serving->objects.sweep.place;
	o.size = 1; /* It is unknown, and the usage has to show that there is garbage. */
	return is_being_written(v->serving, &o) ? 0 : catalog_add_garbage(&e->keys, &o);
}

/* A destroyed filesystem has no catalog, so a key of the root says when its grace time began. */
static bool is_grace_over(struct volume *v, struct map_edit *e, uint32_t fs)
{
	struct sweep *s = &v->serving->objects.sweep;
	const struct config_tier *t = config_tier_by_id(v->svc->config, s->place & ~PLACE_TIER);
	uint8_t began[sizeof(uint64_t)];
	uint64_t elapsed_s;
	char name[48];
	VIEW_VALUE(val);

	if (!(s->place & PLACE_TIER) || !t || !config_tier_grace_s(t))
		return true;
	snprintf(name, sizeof(name), "destroyed_%" PRIu32 "_%" PRIu32, fs, t->id);
	if (!view_get(&e->keys.view, KEY_SYSTEM(name), &val) && val.len == sizeof(began) &&
	    grace_has_begun(v, get_le64(val.p))) {
		memcpy(began, val.p, sizeof(began));
	} else {
		put_le64(began, grace_stamp(v));
		s->has_failed |= key_overlay_set(&e->keys, KEY_SYSTEM(name), began, sizeof(began)) <
				 0;
	}
	elapsed_s = grace_elapsed_s(v, get_le64(began));
	if (elapsed_s > config_tier_grace_s(t))
		return true;
	s->has_kept = true;
	s->due_ms = MIN(s->due_ms,
			volume_now_ms(v) + (config_tier_grace_s(t) - elapsed_s + 1) * 1000);
	return false;
}

/* 1: the place may have more; 0: it has not; -errno. */
static int take_names(struct volume *v, struct sweep *s)
{
	struct wire_blob names = wire_blob_of(&s->call.result);
	const struct object_name before = s->after;
	MAP_EDIT(e, store_view(v->store));
	struct wire_object o;
	const char *name;
	uint32_t fs = 0;
	int r = 0;

	for (size_t i = 0; !r && i < OBJECT_NAMES_MAX && (name = object_names_next(&names)); i++) {
		snprintf(s->after.text, sizeof(s->after.text), "%s", name);
		if (!object_name_parse(name, &fs, &o))
			continue;
		if (fs == v->fs)
			r = check_object(v, &e, o);
		else if (v->fs == JUNCTION_ROOT_FS && config_fs_was_destroyed(v->svc->config, fs) &&
			 is_grace_over(v, &e, fs))
			r = wire_put_bytes(&s->names, name, sizeof(struct object_name));
		else
			skip_to(s, fs + 1);
	}
	r = job_commit(v, &e, r);
	return r < 0 ? r :
		       strcmp(before.text, s->after.text) < 0 &&
			       (v->fs == JUNCTION_ROOT_FS || fs <= v->fs);
}

static void step(struct volume *v, struct sweep *s)
{
	struct object_request rq = { .verb = OBJECT_LIST, .place = s->place };
	int more = s->call.status ?: 1;

	sweep_note_visit(v, s->place);
	s->names.len = 0;
	if (more > 0 && s->is_listing)
		more = take_names(v, s);
	job_call_release(&s->call);
	s->has_failed |= more < 0;
	s->is_listing = more > 0 && !s->names.len;
	if (more <= 0) {
		leave_place(v, s);
		return;
	}
	if (s->names.len)
		rq.verb = OBJECT_DELETE;
	rq.name = s->after;
	rq.data = wire_blob_of(&s->names);
	job_call_start(v, &s->call, &rq);
}

static uint64_t count_destroyed(const struct config *c)
{
	return config_last_fs_id(c) + c->nr_volumes_made - c->nr_fs;
}

/* True also if the set is gone. */
static bool is_whole(const struct config *c, uint32_t place)
{
	struct stripe set;

	return !config_stripe_load(c, place, &set) ||
	       config_stripe_faults(c, &set) >= (int)CODE_M(set.code);
}

void sweep_note_visit(struct volume *v, uint32_t place)
{
	if (place_is_stripe(place) && !is_whole(v->svc->config, place))
		v->serving->objects.sweep.has_left_shards = true;
}

/* The next sweep can delete the shards that were skipped. */
static bool have_slots_returned(const struct config *c, struct sweep *s)
{
	if (!s->has_left_shards || s->version == c->version)
		return false;
	s->version = c->version;
	for (struct stripe set = { 0 }; config_stripe_next(c, &set);)
		if (!is_whole(c, set.id))
			return false;
	s->has_left_shards = false;
	return true;
}

void sweep_tick(struct volume *v)
{
	const uint64_t now = volume_now_ms(v),
		       nr_destroyed = v->fs == JUNCTION_ROOT_FS ? count_destroyed(v->svc->config) :
								  0;
	struct sweep *s = &v->serving->objects.sweep;

	if (!s->due_ms && job_settings(v)->storage[STORAGE_CODE])
		sweep_expect_late_put(s, now);
	s->due_ms = s->due_ms ?: now + FIRST_MS;
	if (have_slots_returned(v->svc->config, s))
		s->due_ms = now;
	if (s->has_kept)
		grace_keep_clock(v);
	if (s->has_kept && s->grace_sum != sum_graces(v->svc->config))
		s->due_ms = now;
	if (s->place ? !!s->call.call : now < s->due_ms && nr_destroyed == s->nr_destroyed)
		return;
	/* Lost metadata may have named these objects, and a better replica or backup may turn up.
	 */
	if (data_loss_is_open(v))
		return;
	if (s->place) {
		step(v, s);
		return;
	}
	s->due_ms = now < s->late_ms ? s->late_ms : now + DAY_MS;
	s->nr_destroyed = nr_destroyed;
	s->grace_sum = sum_graces(v->svc->config);
	s->has_failed = s->has_kept = false;
	leave_place(v, s);
}

void sweep_release(struct object_service *s)
{
	job_call_release(&s->sweep.call);
	wire_writer_release(&s->sweep.names);
}
