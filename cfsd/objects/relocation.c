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

enum { DAY_MS = 86400000, WAITING_MAX = 1024 /* objects that were read, and cannot return yet */ };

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

/* ---- one object ---- */

static void release_job(struct relocation_job *job)
{
	job_call_release(&job->put);
	free(job->bytes);
	*job = (struct relocation_job){ 0 };
}

static void end_job(struct volume *v, struct relocation_job *job, int status)
{
	struct relocation *s = &v->serving->objects.relocation;
	const bool was_read = job->from.place & PLACE_TIER && !is_misplaced(v, job->from.place);

	if (status < 0)
		s->retry_at_ms = volume_now_ms(v) + JOB_RETRY_MS;
	/* No scan would find it again. */
	if (was_read && (status == -ENOSPC || status == -EHOSTUNREACH || job->put.status) &&
	    s->nr_used < WAITING_MAX)
		(void)ARRAY_ADD(s->used, s->nr_used, job->from);
	job_report(v,
		   job->is_to_tier ? "move an object to its tier" :
				     "move an object to a data volume",
		   status);
	release_job(job);
}

static bool is_current(struct volume *v, const struct wire_object *o,
		       struct catalog_entry *ret_entry)
{
	return !catalog_load(store_view(v->store), o, ret_entry) &&
	       ret_entry->object.copy == o->copy;
}

static void begin_put(struct volume *v, struct relocation_job *job)
{
	const struct wire_object_part whole = { .len = job->from.size, .object = job->from };
	struct object_service *s = &v->serving->objects;
	const struct config_fs *fs = job_settings(v);
	struct catalog_entry entry;
	int r;

	if (!is_current(v, &job->from, &entry) || (job->is_to_tier && !fs->tier)) {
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
	job->to.place =
		job->is_to_tier ?
			fs->tier | PLACE_TIER :
			object_client_choose(v->svc->objects,
					     &(struct space_wish){ .fs = fs, .size = whole.len });
	if (r < 0 || !job->to.place) {
		end_job(v, job, r ?: job_no_volume_error(v));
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

	if (!r && is_current(v, &job->from, &entry) && !is_misplaced(v, job->to.place)) {
		entry.object = job->to;
		r = catalog_remove(&e.keys, &job->from);
		r = job_commit(v, &e, r < 0 ? r : catalog_add(&e.keys, &entry));
	} else if (!r || !job->is_to_tier) {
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
static void begin_job(struct volume *v, const struct wire_object *o, bool is_to_tier)
{
	struct relocation *s = &v->serving->objects.relocation;
	struct relocation_job *job = free_job(s);

	for (size_t i = 0; i < RELOCATION_JOBS; i++)
		if (s->jobs[i].state != JOB_FREE && object_is_same(&s->jobs[i].from, o))
			return;
	*job = (struct relocation_job){
		.state = JOB_READING, .from = *o, .is_to_tier = is_to_tier, .bytes = malloc(o->size)
	};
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
			begin_job(v, &entry.object, false);
	}
	s->nr_used = nr_left;
	job_commit(v, &e, r);
}

static void scan_objects(struct volume *v)
{
	const struct config_tier *tier = config_tier_by_id(v->svc->config, job_settings(v)->tier);
	struct relocation *s = &v->serving->objects.relocation;
	VIEW_SCAN(scan, store_view(v->store), &s->pass.next, VIEW_SAME_KIND);
	struct catalog_entry entry;

	for (unsigned i = 0; i < JOB_KEYS && free_job(s) && key_pass_next(v, &s->pass, &scan);
	     i++) {
		bool is_cold;

		if (catalog_decode(scan.at.val, scan.at.vlen, &entry) < 0)
			continue;
		is_cold = tier && !tier->is_read_only && unused_s(&entry) > cold_after_s(v);
		if (is_misplaced(v, entry.object.place) ||
		    (is_cold && !(entry.object.place & PLACE_TIER)))
			begin_job(v, &entry.object, is_cold);
	}
}

void relocation_step(struct volume *v)
{
	struct object_service *service = &v->serving->objects;
	struct relocation *s = &service->relocation;
	const bool has_misplaced = data_account_leaving(&service->usage.account);
	const bool is_wanted = service->is_spreading && (has_misplaced || job_settings(v)->tier);
	const uint64_t pause_ms = has_misplaced ? JOB_RETRY_MS :
						  MIN(cold_after_s(v) * 1000 / 4, DAY_MS);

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
	    key_pass_begin(v, &s->pass, META_OBJECT, pause_ms))
		scan_objects(v);
}

bool relocation_is_busy(const struct object_service *s)
{
	for (size_t i = 0; i < RELOCATION_JOBS; i++)
		if (s->relocation.jobs[i].state != JOB_FREE)
			return true;
	return s->relocation.pass.next.len;
}

void relocation_release(struct object_service *s)
{
	for (size_t i = 0; i < RELOCATION_JOBS; i++)
		release_job(&s->relocation.jobs[i]);
	free(s->relocation.used);
}
