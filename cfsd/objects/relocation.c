/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/relocation.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cfsd/objects/fetch.h"
#include "cfsd/objects/job.h"
#include "cluster/config/config_tier.h"
#include "common/array.h"
#include "common/nsec.h"
#include "fs/objects/cache.h"
#include "fs/objects/catalog.h"

enum {
	DAY_MS = 86400000,
	WAITING_MAX = 1024, /* objects that were read, and cannot return yet */
	PROGRESS_MS = 5000,
	CHOICE_COST = 32, /* of a search for a stripe set; a key costs 1 */
};

static uint64_t cold_after_s(const struct volume *v)
{
	return job_settings(v)->cold_after_s ?: CONFIG_COLD_AFTER_S;
}

static uint64_t unused_s(const struct catalog_entry *entry)
{
	const uint64_t now_s = nsec_now() / NSEC_PER_SEC;

	return now_s - MIN(now_s, entry->used_s);
}

static bool is_misplaced(const struct volume *v, uint32_t place)
{
	return data_must_leave(v->svc->config, job_settings(v), place);
}

static bool is_short_of_space(const struct volume *v)
{
	uint64_t total, left;

	object_client_capacity(v->svc->objects, job_settings(v), &total, &left);
	return left < total / 5;
}

/* Has the filesystem a code, and objects that are not coded? */
static bool has_any_to_code(const struct volume *v)
{
	const struct data_account *a = &v->serving->objects.usage.account;

	return a->volumes.bytes > a->coded && config_fs_code(v->svc->config, job_settings(v));
}

static bool coding_frees_space(const struct volume *v)
{
	return space_cost(v->svc->config, job_settings(v)) <
	       space_cost_of_replicas(v->svc->config, job_settings(v));
}

static bool is_coding_urgent(const struct volume *v)
{
	return coding_frees_space(v) && is_short_of_space(v);
}

static uint32_t choose_stripe(const struct volume *v, uint32_t size, uint32_t from)
{
	return object_client_choose_stripe(v->svc->objects,
					   &(struct stripe_wish){ job_settings(v), size, from });
}

static uint64_t code_after_s(const struct volume *v)
{
	if (is_coding_urgent(v))
		return 0;
	return job_settings(v)->storage[STORAGE_CODE_AFTER] ?: CONFIG_CODE_AFTER_S;
}

/* ---- one object ---- */

static void release_job(struct relocation_job *job)
{
	job_call_release(&job->put);
	free(job->bytes);
	*job = (struct relocation_job){ 0 };
}

static void end_job(struct volume *v, struct relocation_job *job, int status)
{
	static const char *const actions[] = { [GOAL_VOLUME] = "move an object to a data volume",
					       [GOAL_STRIPE] = "code an object",
					       [GOAL_TIER] = "move an object to its tier" };
	struct relocation *s = &v->serving->objects.relocation;
	const bool was_read = job->from.place & PLACE_TIER && !is_misplaced(v, job->from.place);

	if (status < 0)
		s->retry_at_ms = volume_now_ms(v) + JOB_RETRY_MS;
	/* No scan would find it again. */
	if (was_read && (status == -ENOSPC || status == -EHOSTUNREACH || job->put.status) &&
	    s->nr_used < WAITING_MAX)
		(void)ARRAY_ADD(s->used, s->nr_used, job->from);
	job_report(v, actions[job->goal], status);
	release_job(job);
}

static bool is_current(struct volume *v, const struct wire_object *o,
		       struct catalog_entry *ret_entry)
{
	return !catalog_load(store_view(v->store), o, ret_entry) &&
	       ret_entry->object.copy == o->copy;
}

/*
 * 0: there is none. An object that must leave takes replicas while no stripe set is ready. A move
 * that frees space may use the reserve, so that a full cluster can go back to its former settings.
 */
static uint32_t choose_place(struct volume *v, struct relocation_job *job)
{
	const struct config *c = v->svc->config;
	const struct config_fs *fs = job_settings(v);
	struct space_wish wish = { .fs = fs, .size = job->from.size };
	uint32_t place;

	if (job->goal == GOAL_TIER)
		return fs->tier | PLACE_TIER;
	if (job->goal == GOAL_STRIPE) {
		place = choose_stripe(v, job->from.size, job->from.place);
		if (place || !is_misplaced(v, job->from.place))
			return place;
		job->goal = GOAL_VOLUME;
	}
	wish.may_use_reserve = space_move_frees(c, fs, job->from.place,
						space_cost_of_replicas(c, fs));
	return object_client_choose(v->svc->objects, &wish);
}

static void begin_put(struct volume *v, struct relocation_job *job)
{
	const struct wire_object_part whole = { .len = job->from.size, .object = job->from };
	struct object_service *s = &v->serving->objects;
	const struct config_fs *fs = job_settings(v);
	struct catalog_entry entry;
	int r;

	if (!is_current(v, &job->from, &entry) || (job->goal == GOAL_TIER && !fs->tier)) {
		release_job(job);
		return;
	}
	r = job->bytes ? object_cache_read(v->svc->object_cache, v->fs, &whole, job->bytes) :
			 -ENOMEM;
	if (r == -EREMOTE)
		return;
	fetch_check_loss(v, &job->from, r);
	job->to = job->from;
	job->to.copy = s->writer + ++s->last_number;
	job->to.place = choose_place(v, job);
	if (r < 0 || !job->to.place) {
		end_job(v, job, r ?: job->goal == GOAL_STRIPE ? -EREMCHG : job_no_volume_error(v));
		return;
	}
	job->state = JOB_PUTTING;
	job_put(v, &job->put, &job->to, job->bytes);
}

static void finish_put(struct volume *v, struct relocation_job *job)
{
	MAP_EDIT(e, store_view(v->store));
	struct catalog_entry entry;
	int r = job->put.status;

	if (!r && is_current(v, &job->from, &entry) && !is_misplaced(v, job->to.place) &&
	    !data_place_is_destroyed(v->svc->config, job->to.place)) {
		entry.object = job->to;
		r = catalog_remove(&e.keys, &job->from);
		r = job_commit(v, &e, r < 0 ? r : catalog_add(&e.keys, &entry));
		if (job->goal == GOAL_STRIPE)
			v->serving->objects.mover.moved_ms =
				v->serving->objects.relocation.coded_ms = volume_now_ms(v);
	} else if (!r || job->goal != GOAL_TIER) {
		/* A tier's outage would pile up garbage that mostly does not exist. The sweep finds
		 * it. */
		job_discard(v, &job->to);
	}
	end_job(v, job, r);
}

/* ---- which objects ---- */

static struct relocation_job *free_job(struct relocation *s)
{
	for (size_t i = 0; i < RELOCATION_JOBS; i++)
		if (s->jobs[i].state == JOB_FREE)
			return &s->jobs[i];
	return NULL;
}

/* A job is free. */
static void begin_job(struct volume *v, const struct wire_object *o, enum relocation_goal goal)
{
	struct relocation *s = &v->serving->objects.relocation;
	struct relocation_job *job = free_job(s);

	for (size_t i = 0; i < RELOCATION_JOBS; i++)
		if (s->jobs[i].state != JOB_FREE && object_is_same(&s->jobs[i].from, o))
			return;
	*job = (struct relocation_job){
		.state = JOB_READING, .from = *o, .goal = goal, .bytes = malloc(o->size)
	};
	if (goal != GOAL_STRIPE || !is_coding_urgent(v))
		job_count(v, o->size);
	begin_put(v, job);
}

/* A tier may hold more than the cluster can, and reading it must leave room for writers. */
static bool has_room_for_return(const struct volume *v)
{
	uint64_t total, left;

	object_client_capacity(v->svc->objects, job_settings(v), &total, &left);
	return left > total / 10 || left > (uint64_t)1 << 40;
}

/* The time of use is only as exact as it has to be, so that most reads cost no record. */
static void take_used(struct volume *v)
{
	struct relocation *s = &v->serving->objects.relocation;
	MAP_EDIT(e, store_view(v->store));
	struct catalog_entry entry;
	const bool has_room = has_room_for_return(v);
	size_t nr_left = 0;
	int r = 0;

	for (size_t i = 0; !r && i < s->nr_used; i++) {
		/* A new primary, for one, does not know the free space at once. */
		const bool may_return = has_room && free_job(s) &&
					volume_now_ms(v) >= s->retry_at_ms;

		if (s->used[i].place & PLACE_TIER && !may_return) {
			if (has_room || nr_left < WAITING_MAX)
				s->used[nr_left++] = s->used[i];
			continue;
		}
		if (catalog_load(&e.keys.view, &s->used[i], &entry) < 0)
			continue;
		if (unused_s(&entry) > cold_after_s(v) / 16) {
			entry.used_s = nsec_now() / NSEC_PER_SEC;
			r = catalog_save(&e.keys, &entry);
		}
		if (entry.object.place & PLACE_TIER && may_return)
			begin_job(v, &entry.object, GOAL_VOLUME);
	}
	s->nr_used = nr_left;
	job_commit(v, &e, r);
}

static bool can_code(const struct volume *v)
{
	return choose_stripe(v, object_sizes()->chunk, 0);
}

static void scan_objects(struct volume *v)
{
	const struct config_tier *tier = config_tier_by_id(v->svc->config, job_settings(v)->tier);
	struct relocation *s = &v->serving->objects.relocation;
	VIEW_SCAN(scan, store_view(v->store), &s->pass.next, VIEW_SAME_KIND);
	const bool may_code = can_code(v),
		   has_code = config_fs_code(v->svc->config, job_settings(v));
	const uint64_t quiet_s = job_quiet_ms(code_after_s(v)) / 1000;
	struct catalog_entry entry;

	for (unsigned i = 0; i < JOB_KEYS && free_job(s) && key_pass_next(v, &s->pass, &scan);
	     i++) {
		enum relocation_goal goal = GOAL_VOLUME;
		uint32_t place;

		if (catalog_decode(scan.at.val, scan.at.vlen, &entry) < 0)
			continue;
		place = entry.object.place;
		if (tier && !tier->is_read_only && unused_s(&entry) > cold_after_s(v))
			goal = GOAL_TIER;
		else if (has_code && (unused_s(&entry) >= quiet_s || place_is_stripe(place)))
			goal = GOAL_STRIPE;
		if (is_misplaced(v, place) || (goal == GOAL_TIER && !(place & PLACE_TIER))) {
			begin_job(v, &entry.object, goal);
		} else if (goal == GOAL_STRIPE && may_code && !(place & PLACE_TIER) &&
			   !place_is_stripe(place)) {
			i += CHOICE_COST;
			if (choose_stripe(v, entry.object.size, place))
				begin_job(v, &entry.object, goal);
		}
	}
}

static uint64_t pause_ms(const struct volume *v)
{
	uint64_t after_s = cold_after_s(v);

	if (data_account_leaving(&v->serving->objects.usage.account))
		return JOB_RETRY_MS;
	if (has_any_to_code(v))
		after_s = MIN(after_s, MAX(code_after_s(v), 4));
	return MIN(after_s * 1000 / 4, DAY_MS);
}

void relocation_step(struct volume *v)
{
	struct object_service *service = &v->serving->objects;
	struct relocation *s = &service->relocation;
	const bool has_misplaced = data_account_leaving(&service->usage.account);
	const bool is_wanted = service->is_spreading &&
			       (has_misplaced || job_settings(v)->tier || has_any_to_code(v));

	for (struct relocation_job *job = s->jobs; job < s->jobs + RELOCATION_JOBS; job++) {
		if (job->state == JOB_READING)
			begin_put(v, job);
		if (job->state == JOB_PUTTING && !job->put.call)
			finish_put(v, job);
	}
	if (!is_wanted) {
		s->nr_used = s->pass.next.len = 0;
		return;
	}
	if (s->nr_used)
		take_used(v);
	if (free_job(s) && job_is_allowed(v) && volume_now_ms(v) >= s->retry_at_ms &&
	    key_pass_begin(v, &s->pass, META_OBJECT, pause_ms(v)))
		scan_objects(v);
}

bool relocation_is_busy(const struct object_service *s)
{
	for (size_t i = 0; i < RELOCATION_JOBS; i++)
		if (s->relocation.jobs[i].state != JOB_FREE)
			return true;
	return s->relocation.pass.next.len;
}

bool relocation_may_free(const struct volume *v)
{
	return has_any_to_code(v) && coding_frees_space(v) && can_code(v);
}

/* On a busy node, one object can take longer than PROGRESS_MS. */
bool relocation_is_freeing(const struct volume *v)
{
	const struct relocation *s = &v->serving->objects.relocation;
	bool is_coding = s->coded_ms && volume_now_ms(v) < s->coded_ms + PROGRESS_MS;

	for (const struct relocation_job *job = s->jobs; job < s->jobs + RELOCATION_JOBS; job++)
		is_coding |= job->state != JOB_FREE && job->goal == GOAL_STRIPE;
	return is_coding && relocation_may_free(v);
}

uint32_t relocation_first_place(const struct volume *v, uint32_t size)
{
	const struct space_wish wish = { job_settings(v), size, .frees_own = true };
	const uint32_t set = is_coding_urgent(v) ? choose_stripe(v, size, v->fs) : 0;

	return set ?: object_client_choose(v->svc->objects, &wish);
}

void relocation_release(struct object_service *s)
{
	for (size_t i = 0; i < RELOCATION_JOBS; i++)
		release_job(&s->relocation.jobs[i]);
	free(s->relocation.used);
}
