/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/repack.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cfsd/objects/fetch.h"
#include "cfsd/objects/job.h"
#include "cfsd/volume/commit.h"
#include "cluster/config/config_stripe.h"
#include "cluster/config/config_tier.h"
#include "common/array.h"
#include "fs/objects/client.h"
#include "fs/objects/missing.h"

enum {
	OBJECTS_MAX = 4096, /* in one pass */
	SCAN_KEYS = 8 * JOB_KEYS,
	PARTS_MAX = 1024, /* in one record */
	/* A pass reads all rows, so it waits until this part of the objects is sparse. */
	WORTH_PART = 1024,
	FETCH_MS = 10000,
	URGENT_PAUSE_MS = 100,
	FAILURE_PAUSE_MS = 10000,
	DAY_MS = 86400000,
};

static uint64_t quiet_ms(const struct volume *v)
{
	return (uint64_t)(job_settings(v)->spread_after_s ?: CONFIG_SPREAD_AFTER_S) * 1000;
}

static enum repack_need current_need(const struct volume *v)
{
	const struct object_service *s = &v->serving->objects;
	const uint64_t now = volume_now_ms(v);
	uint64_t total, left;

	object_client_capacity(v->svc->objects, job_settings(v), &total, &left);
	if (left < total / 20 || (s->mover.awaited_ms && now < s->mover.awaited_ms + JOB_RETRY_MS))
		return REPACK_URGENT;
	return left < total / 5 || now >= s->repack.thinned_ms + quiet_ms(v) ? REPACK_USEFUL :
									       REPACK_ALWAYS;
}

/* An object in a tier stays in it. One that has to leave its place is moved as it is. */
static bool may_repack(const struct volume *v, uint32_t place)
{
	const struct config_tier *tier = config_tier_by_id(v->svc->config, place & ~PLACE_TIER);

	return !data_must_leave(v->svc->config, job_settings(v), place) &&
	       (!(place & PLACE_TIER) ||
		(tier && tier->id == job_settings(v)->tier && !tier->is_read_only));
}

/* ---- the search ---- */

/* Damaged objects come first, since their intact parts have lost their redundancy. */
static int by_use(const void *first, const void *second)
{
	const struct sparse_object *a = first, *b = second;
	const uint64_t x = a->entry.referenced * b->entry.object.size,
		       y = b->entry.referenced * a->entry.object.size;

	return b->is_damaged - a->is_damaged ?: (x > y) - (x < y);
}

static int by_name(const void *first, const void *second)
{
	const struct wire_object *a = &((const struct sparse_object *)first)->entry.object,
				 *b = &((const struct sparse_object *)second)->entry.object;

	if (a->writer != b->writer)
		return a->writer < b->writer ? -1 : 1;
	return (a->number > b->number) - (a->number < b->number);
}

static void keep_emptiest(struct repacker *p)
{
	if (p->nr <= OBJECTS_MAX)
		return;
	qsort(p->objects, p->nr, sizeof(*p->objects), by_use);
	while (p->nr > OBJECTS_MAX)
		repacker_note(p, &p->objects[--p->nr].entry);
}

static void scan_catalog(struct volume *v, struct repacker *p)
{
	VIEW_SCAN(s, store_view(v->store), &p->catalog.next, VIEW_SAME_KIND);
	struct sparse_object found = { 0 };
	struct missing_objects missing;

	if (missing_load(store_view(v->store), &missing) < 0)
		missing.nr = 0;
	for (unsigned i = 0; i < SCAN_KEYS && key_pass_next(v, &p->catalog, &s); i++) {
		const struct wire_object *o = &found.entry.object;

		p->nr_scanned++;
		if (catalog_decode(s.at.val, s.at.vlen, &found.entry) < 0)
			continue;
		found.is_damaged = place_is_stripe(o->place) && missing_has(&missing, o);
		if (!found.is_damaged && !may_repack(v, o->place))
			continue;
		if ((!found.is_damaged && packing_repack_need(&found.entry) > p->need) ||
		    ARRAY_ADD(p->objects, p->nr, found) < 0)
			repacker_note(p, &found.entry);
	}
	keep_emptiest(p);
	if (p->catalog.next.len || !p->nr)
		return;
	qsort(p->objects, p->nr, sizeof(*p->objects), by_name);
	key_pass_begin(v, &p->rows, META_MAP_ROW, 0);
}

/* The rows in one chunk share a range, which the job lists again. */
static int add_row(struct sparse_object *o, uint64_t ino, const struct map_row *row)
{
	struct file_range *last = o->nr_ranges ? &o->ranges[o->nr_ranges - 1] : NULL;

	if (!last || last->ino != ino || row->end > last->off + object_sizes()->chunk)
		return ARRAY_ADD(o->ranges, o->nr_ranges,
				 ((struct file_range){ ino, row->off, row->end }));
	last->end = row->end;
	return 0;
}

static void scan_rows(struct volume *v, struct repacker *p)
{
	VIEW_SCAN(s, store_view(v->store), &p->rows.next, VIEW_SAME_KIND);
	struct sparse_object wanted, *o;
	struct map_row row;

	for (unsigned i = 0; i < SCAN_KEYS && key_pass_next(v, &p->rows, &s); i++) {
		if (map_row_decode(&s.at, &row) < 0 || row.kind != MAP_OBJECT)
			continue;
		wanted.entry.object = row.id;
		o = bsearch(&wanted, p->objects, p->nr, sizeof(*p->objects), by_name);
		if (o)
			s.err = add_row(o, s.number, &row);
	}
	if (!p->rows.next.len)
		qsort(p->objects, p->nr, sizeof(*p->objects), by_use);
}

static void forget_objects(struct repacker *p)
{
	for (size_t i = 0; i < p->nr; i++)
		free(p->objects[i].ranges);
	free(TAKE_PTR(p->objects));
	p->nr = p->next = 0;
}

static bool is_due(const struct volume *v, const struct repacker *p, enum repack_need need)
{
	const uint64_t now = volume_now_ms(v), ended = p->catalog.ended_ms;

	if (!ended || now >= ended + DAY_MS || (p->must_salvage && now >= p->retry_at_ms))
		return true;
	if (!p->least_need || p->least_need > need || now < p->retry_at_ms)
		return false;
	return need == REPACK_URGENT ?
		       now >= ended + URGENT_PAUSE_MS :
		       now >= ended + JOB_RETRY_MS && p->nr_sparse * WORTH_PART >= p->nr_scanned;
}

void repack_tick(struct volume *v)
{
	struct object_service *s = &v->serving->objects;
	struct repacker *p = &s->repack;

	if (!s->is_spreading || !s->has_maps) {
		repack_release(s);
		return;
	}
	if (p->is_thinned || !p->thinned_ms)
		p->thinned_ms = volume_now_ms(v);
	p->is_thinned = false;
	p->need = current_need(v);
	if (!repacker_is_busy(p) && is_due(v, p, p->need)) {
		forget_objects(p);
		p->nr_scanned = p->nr_sparse = 0;
		p->least_need = 0;
		p->must_salvage = false;
		key_pass_begin(v, &p->catalog, META_OBJECT, 0);
	}
	if (p->catalog.next.len)
		scan_catalog(v, p);
	if (p->rows.next.len)
		scan_rows(v, p);
}

/* ---- one job ---- */

static void release_job(struct repack_job *job)
{
	job_call_release(&job->put);
	fetch_release(&job->fetched);
	free(job->parts);
	free(job->bytes);
	*job = (struct repack_job){ 0 };
}

/* Appends the parts of FROM that the rows in RANGE name. Returns their bytes, or -errno. */
static int64_t list_parts(const struct fs_view *view, const struct wire_object *from,
			  struct file_range range, struct wire_object_part **parts, size_t *nr)
{
	MAP_ROWS(rows);
	int64_t bytes = 0;
	int r = map_list(view, range.ino, range.off, range.end, SIZE_MAX, &rows);

	for (size_t i = 0; !r && i < rows.nr; i++) {
		const struct map_row row = map_row_clip(rows.v[i], range.off, range.end);
		const struct wire_object_part part = { .ino = range.ino,
						       .off = row.off,
						       .len = (uint32_t)(row.end - row.off),
						       .object = *from,
						       .object_off = row.object_off };

		if (row.kind != MAP_OBJECT || !object_is_same(&row.id, from))
			continue;
		r = ARRAY_ADD(*parts, *nr, part);
		bytes += part.len;
	}
	return r < 0 ? r : bytes;
}

/* An object with rows that the pass has not seen would stay, so it is left to the next pass. */
static void take_object(struct volume *v, struct repack_job *job, const struct sparse_object *o,
			const struct catalog_entry *entry)
{
	const size_t nr_before = job->nr_parts;
	int64_t bytes = 0, more = 0;

	for (size_t i = 0; more >= 0 && i < o->nr_ranges; i++, bytes += more)
		more = list_parts(store_view(v->store), &entry->object, o->ranges[i], &job->parts,
				  &job->nr_parts);
	if (more < 0 || (uint64_t)bytes != entry->referenced) {
		job->nr_parts = nr_before;
		return;
	}
	job->is_salvage = o->is_damaged;
	job->to.place = entry->object.place;
	job->to.size += (uint32_t)bytes;
	job->used_s = MAX(job->used_s, entry->used_s);
}

static bool has_room_for(const struct repack_job *job, const struct catalog_entry *entry)
{
	return !job->nr_parts || (job->nr_parts < PARTS_MAX &&
				  job->to.size + entry->referenced <= object_sizes()->chunk &&
				  !((job->to.place ^ entry->object.place) & PLACE_TIER));
}

static void plan(struct volume *v, struct repacker *p, struct repack_job *job)
{
	for (unsigned i = 0; i < JOB_KEYS / 4 && p->next < p->nr; i++, p->next++) {
		const struct sparse_object *o = &p->objects[p->next];
		struct catalog_entry entry;

		if (catalog_load(store_view(v->store), &o->entry.object, &entry) < 0 ||
		    (!o->is_damaged && !may_repack(v, entry.object.place)))
			continue;
		/* The rows of copied files can name more bytes than one object holds. */
		if (o->is_damaged && entry.referenced > OBJECT_SIZE_MAX)
			continue;
		if (job->is_salvage || !has_room_for(job, &entry))
			break;
		if (!o->is_damaged && packing_repack_need(&entry) > p->need)
			repacker_note(p, &entry);
		else
			take_object(v, job, o, &entry);
	}
	if (!job->nr_parts) {
		release_job(job);
		return;
	}
	job->state = JOB_READING;
	if (p->need != REPACK_URGENT)
		job_count(v, job->to.size);
}

static int read_parts(struct volume *v, struct repack_job *job)
{
	struct fs_view view = *store_view(v->store);
	size_t at = 0, nr_kept = 0;
	int result = 0;

	job->bytes = job->bytes ?: malloc(job->to.size);
	if (!job->bytes)
		return -ENOMEM;
	fetch_attach(v, &job->fetched, &view);
	for (size_t i = 0; i < job->nr_parts; i++) {
		int r = view.fetch(view.fetcher, &job->parts[i], job->bytes + at);

		if (r == -EIO && job->is_salvage)
			continue;
		if (r < 0 && r != -EREMOTE)
			return r;
		result = r ?: result;
		at += job->parts[i].len;
		job->parts[nr_kept++] = job->parts[i];
	}
	job->nr_parts = nr_kept;
	job->to.size = (uint32_t)at;
	return nr_kept ? result : -EIO;
}

/* Nothing is lost by a failure, and a fetch itself reports an object that is gone. */
static void end_job(struct volume *v, struct repack_job *job, int status)
{
	struct repacker *p = &v->serving->objects.repack;
	const bool is_salvage = job->is_salvage;

	release_job(job);
	if (!status)
		return;
	/* The other objects do not depend on one that is damaged. */
	if (status != -EIO && status != -ENOENT) {
		p->nr_sparse += p->nr - p->next + 1;
		p->least_need = REPACK_ALWAYS;
		p->must_salvage |= is_salvage;
		p->next = p->nr;
	}
	p->retry_at_ms = volume_now_ms(v) +
			 (p->need == REPACK_URGENT ? JOB_RETRY_MS : FAILURE_PAUSE_MS);
}

static void begin_put(struct volume *v, struct repack_job *job)
{
	struct object_service *s = &v->serving->objects;
	const bool awaits_space = s->usage.account.volumes.garbage ||
				  volume_now_ms(v) < s->repack.freed_ms + JOB_RETRY_MS;
	int r = read_parts(v, job);
	uint32_t place;

	if (r == -EREMOTE && fetch_is_within(&job->fetched, FETCH_MS))
		return;
	place = r < 0 || job->to.place & PLACE_TIER ?
			job->to.place :
			object_client_choose(v->svc->objects,
					     &(struct space_wish){ job_settings(v), job->to.size,
								   .may_use_reserve = true });
	if (!place && awaits_space && fetch_is_within(&job->fetched, FETCH_MS))
		return;
	if (r < 0 || !place) {
		end_job(v, job, r ?: -ENOSPC);
		return;
	}
	job->to = (struct wire_object){
		s->writer, ++s->last_number, 0,
		place,	   job->to.size,     object_hash(job->bytes, job->to.size)
	};
	job->state = JOB_PUTTING;
	job_put(v, &job->put, &job->to, job->bytes);
}

/* The rows that still name the bytes of OLD get those at OFFSET of the new object. */
static int move_rows(struct volume *v, struct map_edit *e, const struct repack_job *job,
		     const struct wire_object_part *old, uint32_t offset)
{
	const struct file_range range = { old->ino, old->off, old->off + old->len };
	_cleanup_free_ struct wire_object_part *left = NULL;
	size_t nr = 0;
	int r = (int)MIN(list_parts(&e->keys.view, &old->object, range, &left, &nr), 0);

	for (size_t i = 0; !r && i < nr; i++) {
		const uint32_t skip = (uint32_t)(left[i].off - old->off);

		/* A copy within the file may have brought other bytes of the same object. */
		if (left[i].object_off != old->object_off + skip)
			continue;
		left[i].object = job->to;
		left[i].object_off = offset + skip;
		r = map_set_part(e, &left[i], job->used_s) ?: job_stamp(v, old->ino);
	}
	return r;
}

static int commit_job(struct volume *v, const struct repack_job *job)
{
	MAP_EDIT(e, store_view(v->store));
	struct catalog_entry entry;
	uint32_t offset = 0;
	int r = 0;

	for (size_t i = 0; !r && i < job->nr_parts; offset += job->parts[i++].len)
		r = move_rows(v, &e, job, &job->parts[i], offset);
	if (!r && catalog_load(&e.keys.view, &job->to, &entry) == -ENOENT)
		r = catalog_add_garbage(&e.keys, &job->to);
	return job_commit(v, &e, r);
}

static void finish_put(struct volume *v, struct repack_job *job)
{
	struct object_service *s = &v->serving->objects;
	int r = job->put.status;

	if (!r && may_repack(v, job->to.place)) {
		r = commit_job(v, job);
		s->repack.freed_ms = s->mover.moved_ms = volume_now_ms(v);
	} else if (!r || !(job->to.place & PLACE_TIER)) {
		/* After an outage of a tier, the sweep finds what has arrived there. */
		job_discard(v, &job->to);
	}
	end_job(v, job, r);
}

void repack_step(struct volume *v)
{
	struct repacker *p = &v->serving->objects.repack;
	const bool is_searching = p->catalog.next.len || p->rows.next.len;

	for (struct repack_job *job = p->jobs; job < p->jobs + REPACK_JOBS; job++) {
		if (job->state == JOB_PUTTING && !job->put.call)
			finish_put(v, job);
		if (job->state == JOB_FREE && !is_searching && p->next < p->nr &&
		    (p->need == REPACK_URGENT || job_is_allowed(v)))
			plan(v, p, job);
		if (job->state == JOB_READING)
			begin_put(v, job);
	}
}

/* ---- for others ---- */

bool repack_may_free(const struct volume *v)
{
	const struct object_service *s = &v->serving->objects;

	return repacker_is_busy(&s->repack) ||
	       (s->repack.least_need && volume_now_ms(v) >= s->repack.retry_at_ms);
}

/* The sweep finds the object of a put that is given up. */
void repack_release(struct object_service *s)
{
	for (size_t i = 0; i < REPACK_JOBS; i++)
		release_job(&s->repack.jobs[i]);
	forget_objects(&s->repack);
	s->repack = (struct repacker){ 0 };
}
