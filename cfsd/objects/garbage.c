/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/garbage.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/objects/grace.h"
#include "cfsd/objects/job.h"
#include "cfsd/objects/sweep.h"
#include "cluster/config/config_tier.h"
#include "common/array.h"
#include "fs/objects/catalog.h"

/* Each pass costs a sync. */
enum { PAUSE_MS = 500 };
enum { PASSES_PER_GRACE = 16, DAY_MS = 86400000 };

void garbage_tick(struct volume *v)
{
	struct object_service *s = &v->serving->objects;
	const uint64_t lsn = store_position(v->store).lsn;

	if (!s->cuts.next.len) {
		if (s->cuts_lsn == lsn || !key_pass_begin(v, &s->cuts, META_MAP_CUT, PAUSE_MS))
			return;
		s->cuts_lsn = lsn;
	}

	VIEW_SCAN(scan, store_view(v->store), &s->cuts.next, VIEW_SAME_KIND);
	MAP_EDIT(e, store_view(v->store));

	if (key_pass_next(v, &s->cuts, &scan) &&
	    !job_commit(v, &e, map_drop_cut_rows(&e, scan.number)))
		s->cuts.next = *KEY_OF(META_MAP_CUT, scan.number);
}

static int by_place_and_name(const void *a_, const void *b_)
{
	const struct wire_object *a = a_, *b = b_;
	const uint64_t first[] = { a->place, a->writer, a->number, a->copy },
		       second[] = { b->place, b->writer, b->number, b->copy };

	for (size_t i = 0; i < sizeof(first) / sizeof(first[0]); i++)
		if (first[i] != second[i])
			return first[i] < second[i] ? -1 : 1;
	return 0;
}

/* ---- which objects may go ---- */

/* The removal of a tier deletes its whole folder at the end, and nothing if it is cancelled. */
static bool is_left_behind(const struct volume *v, uint32_t place)
{
	const struct config_tier *t = config_tier_by_id(v->svc->config, place & ~PLACE_TIER);

	return place & PLACE_TIER && (!t || t->removal);
}

/* UINT64_MAX: for ever. */
static uint64_t grace_s_of(const struct volume *v, uint32_t place)
{
	const struct config_tier *t = config_tier_by_id(v->svc->config, place & ~PLACE_TIER);

	if (!(place & PLACE_TIER) || !t || t->removal)
		return 0;
	return t->is_read_only ? UINT64_MAX : config_tier_grace_s(t);
}

static uint64_t shortest_grace_s(const struct volume *v)
{
	const struct data_account *a = &v->serving->objects.usage.account;
	uint64_t shortest = UINT64_MAX;

	/* The tiers come last. */
	for (size_t i = a->nr_places; i-- && a->places[i].id & PLACE_TIER;)
		if (a->places[i].sum.garbage)
			shortest = MIN(shortest, grace_s_of(v, a->places[i].id));
	return shortest;
}

/* The grace time of an object begins when a pass first meets it. */
static void list_garbage(struct volume *v, struct collector *c, bool in_tiers)
{
	VIEW_SCAN(s, store_view(v->store), &c->pass.next, VIEW_SAME_KIND);
	MAP_EDIT(e, store_view(v->store));
	struct catalog_entry entry;

	for (unsigned i = 0; i < JOB_KEYS && key_pass_next(v, &c->pass, &s); i++) {
		uint64_t grace_s;
		bool has_begun;

		if (catalog_decode(s.at.val, s.at.vlen, &entry) ||
		    !!(entry.object.place & PLACE_TIER) != in_tiers)
			continue;
		grace_s = grace_s_of(v, entry.object.place);
		has_begun = grace_has_begun(v, entry.used_s);
		if (!grace_s || (has_begun && grace_elapsed_s(v, entry.used_s) > grace_s))
			s.err = ARRAY_ADD(c->objects, c->nr_objects, entry.object);
		else if (!has_begun && grace_s != UINT64_MAX)
			s.err = catalog_date_garbage(&e.keys, &entry.object, grace_stamp(v));
	}
	if (in_tiers)
		job_commit(v, &e, s.err);
	else if (s.err)
		v->serving->objects.new_garbage.is_complete = false;
}

static void find_in_tiers(struct volume *v, struct collector *c)
{
	const uint64_t grace_s = shortest_grace_s(v);

	if (grace_s != UINT64_MAX)
		key_pass_begin(v, &c->pass, META_GARBAGE,
			       PAUSE_MS + MIN(grace_s * 1000 / PASSES_PER_GRACE, DAY_MS));
	if (grace_s && grace_s != UINT64_MAX)
		grace_keep_clock(v);
	if (c->pass.next.len)
		list_garbage(v, c, true);
}

static void find_on_volumes(struct volume *v, struct collector *c)
{
	struct object_service *s = &v->serving->objects;
	struct new_garbage *g = &s->new_garbage;

	if (!c->pass.next.len) {
		if (!s->usage.account.volumes.garbage ||
		    !key_pass_begin(v, &c->pass, META_GARBAGE, PAUSE_MS))
			return;
		if (g->is_complete) {
			free(c->objects);
			c->objects = TAKE_PTR(g->objects);
			c->nr_objects = g->nr;
			key_pass_end(v, &c->pass);
		}
		g->nr = 0;
		g->is_complete = true;
	}
	if (c->pass.next.len)
		list_garbage(v, c, false);
}

static void find_garbage(struct volume *v, struct collector *c, bool in_tiers)
{
	c->nr_objects = c->nr_done = 0;
	c->lsn = store_position(v->store).lsn;
	if (in_tiers)
		find_in_tiers(v, c);
	else
		find_on_volumes(v, c);
	if (c->nr_objects)
		qsort(c->objects, c->nr_objects, sizeof(*c->objects), by_place_and_name);
}

/* ---- deleting them ---- */

static void begin_deletion(struct volume *v, struct collector *c)
{
	const struct wire_object *first = c->objects + c->nr_done;

	c->names.len = 0;
	while (c->nr_asked < OBJECT_NAMES_MAX && c->nr_done + c->nr_asked < c->nr_objects &&
	       first[c->nr_asked].place == first->place) {
		const struct object_name name = object_name(v->fs, &first[c->nr_asked++]);

		wire_put_bytes(&c->names, name.text, sizeof(name.text));
	}
	if (is_left_behind(v, first->place)) {
		job_call_release(&c->deletion);
		job_wake(v);
		return;
	}
	sweep_note_visit(v, first->place);
	job_call_start(v, &c->deletion,
		       &(struct object_request){ .verb = OBJECT_DELETE,
						 .place = first->place,
						 .data = wire_blob_of(&c->names) });
}

/* A place that is gone has no garbage either. After another error, the next pass tries again. */
static void end_deletion(struct volume *v, struct collector *c)
{
	int r = c->deletion.status == -ENOENT || c->deletion.status == -ENXIO ? 0 :
										c->deletion.status;
	MAP_EDIT(e, store_view(v->store));

	for (size_t i = 0; !r && i < c->nr_asked; i++)
		r = catalog_forget_garbage(&e.keys, &c->objects[c->nr_done + i]);
	if (job_commit(v, &e, r) < 0 && !(c->objects[c->nr_done].place & PLACE_TIER))
		v->serving->objects.new_garbage.is_complete = false;
	sweep_note_visit(v, c->objects[c->nr_done].place);
	c->nr_done += c->nr_asked;
	c->nr_asked = 0;
}

void garbage_step(struct volume *v)
{
	struct object_service *s = &v->serving->objects;

	for (size_t i = 0; i < 2; i++) {
		struct collector *c = &s->collectors[i];

		if (c->deletion.call)
			continue;
		if (c->nr_asked)
			end_deletion(v, c);
		if (c->nr_done == c->nr_objects)
			find_garbage(v, c, i);
		/* A power loss could bring the rows back. */
		if (c->nr_done < c->nr_objects && job_is_durable(v, c->lsn))
			begin_deletion(v, c);
	}
}

bool garbage_is_busy(const struct volume *v)
{
	const struct object_service *s = &v->serving->objects;

	return s->cuts.next.len || s->usage.account.volumes.garbage ||
	       s->collectors[1].nr_objects || !shortest_grace_s(v);
}

void garbage_release(struct object_service *s)
{
	for (size_t i = 0; i < 2; i++) {
		job_call_release(&s->collectors[i].deletion);
		wire_writer_release(&s->collectors[i].names);
		free(s->collectors[i].objects);
	}
	free(s->new_garbage.objects);
}
