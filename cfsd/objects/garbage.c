/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/garbage.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/objects/job.h"
#include "common/array.h"
#include "fs/objects/catalog.h"

/* Each pass costs a sync. */
enum { PAUSE_MS = 500 };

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

static void list_garbage(struct volume *v, struct collector *c, bool in_tiers)
{
	VIEW_SCAN(s, store_view(v->store), &c->pass.next, VIEW_SAME_KIND);
	struct catalog_entry entry;

	c->nr_objects = c->nr_done = 0;
	c->lsn = store_position(v->store).lsn;
	for (unsigned i = 0; i < JOB_KEYS && key_pass_next(v, &c->pass, &s); i++)
		if (!catalog_decode(s.at.val, s.at.vlen, &entry) &&
		    !!(entry.object.place & PLACE_TIER) == in_tiers)
			s.err = ARRAY_ADD(c->objects, c->nr_objects, entry.object);
	if (c->nr_objects)
		qsort(c->objects, c->nr_objects, sizeof(*c->objects), by_place_and_name);
}

static void begin_deletion(struct volume *v, struct collector *c)
{
	const struct wire_object *first = c->objects + c->nr_done;

	c->names.len = 0;
	while (c->nr_asked < OBJECT_NAMES_MAX && c->nr_done + c->nr_asked < c->nr_objects &&
	       first[c->nr_asked].place == first->place) {
		const struct object_name name = object_name(v->fs, &first[c->nr_asked++]);

		wire_put_bytes(&c->names, name.text, sizeof(name.text));
	}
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
	job_commit(v, &e, r);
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
		if (c->nr_done == c->nr_objects &&
		    (c->pass.next.len || (s->usage.has_garbage[i] &&
					  key_pass_begin(v, &c->pass, META_GARBAGE, PAUSE_MS))))
			list_garbage(v, c, i);
		/* A power loss could bring the rows back. */
		if (c->nr_done < c->nr_objects && job_is_durable(v, c->lsn))
			begin_deletion(v, c);
	}
}

bool garbage_is_busy(const struct object_service *s)
{
	return s->cuts.next.len || s->usage.has_garbage[0] || s->usage.has_garbage[1];
}

void garbage_release(struct object_service *s)
{
	for (size_t i = 0; i < 2; i++) {
		job_call_release(&s->collectors[i].deletion);
		wire_writer_release(&s->collectors[i].names);
		free(s->collectors[i].objects);
	}
}
