/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The catalog and the listing of each place have the same order. So one pass over the catalog,
 * with one page of names for each place, finds the objects that are not listed. A page may be older
 * than an object, so only a failed GET makes an object count as missing.
 */
#include "cfsd/replica/scrub_objects.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/volume/commit.h"
#include "cfsd/volume/data_loss.h"
#include "common/array.h"
#include "common/by_id.h"
#include "common/log.h"
#include "fs/inode/blocks.h"
#include "fs/objects/catalog.h"
#include "fs/objects/client.h"
#include "fs/objects/map.h"
#include "fs/objects/missing.h"

enum {
	KEYS_PER_STEP = 1024,
	RETRY_MS = 250,
	GIVE_UP_MS = 10000, /* on a place that does not answer; a failover takes less */
	SALVAGE_MS = 10000,
};

struct place_listing {
	uint32_t id;
	struct wire_writer page;
	struct wire_blob rest; /* of the page */
	bool has_ended, is_given_up;
};

struct scrub_objects {
	struct volume *v;
	struct meta_key next; /* in the catalog, and then in the maps; empty at the end */
	struct place_listing *places; /* common/by_id.h */
	size_t nr_places;

	struct wire_object sought; /* place 0: none */
	bool has_listed; /* for `sought` */
	enum object_verb verb;
	struct object_call *call;
	uint64_t began_ms, failing_ms, due_ms;

	struct missing_objects known; /* at the start */
	struct missing_objects returned; /* those of them that can be read again */
	struct wire_object *missing; /* in the catalog's order */
	size_t nr_missing;
	uint64_t unmapped_bytes; /* in rows that name no known object */
	uint64_t logged_ino;
	struct scrub_report found;
	bool is_second; /* The first check has started a salvage. */
};

static void begin_check(struct scrub_objects *so, struct volume *v, bool is_second)
{
	*so = (struct scrub_objects){ .v = v, .is_second = is_second };
	so->began_ms = volume_now_ms(v);
	so->next = *KEY_KIND(META_OBJECT);
	so->found.read_errors = missing_load(store_view(v->store), &so->known) < 0;
}

static void release_check(struct scrub_objects *so)
{
	object_call_cancel(&so->call);
	for (size_t i = 0; i < so->nr_places; i++)
		wire_writer_release(&so->places[i].page);
	free(so->places);
	free(so->missing);
}

struct scrub_objects *scrub_objects_new(struct volume *v)
{
	struct scrub_objects *so = malloc(sizeof(*so));

	if (so)
		begin_check(so, v, false);
	return so;
}

void scrub_objects_free(struct scrub_objects *so)
{
	if (so)
		release_check(so);
	free(so);
}

/* ---- objects ---- */

static void note_missing(struct scrub_objects *so)
{
	so->found.incomplete_steps += ARRAY_ADD(so->missing, so->nr_missing, so->sought) < 0;
}

static void note_failure(struct scrub_objects *so, struct place_listing *p, int status)
{
	const uint64_t now = volume_now_ms(so->v);

	so->failing_ms = so->failing_ms ?: now;
	so->due_ms = now + RETRY_MS;
	if (now < so->failing_ms + GIVE_UP_MS)
		return;
	log_warn("scrub", "%s: cannot check the objects in %s %" PRIu32 ": %s. See 'cfs status'",
		 so->v->name, data_place_noun(p->id), data_place_number(p->id), strerror(-status));
	p->is_given_up = true;
	so->found.incomplete_steps++;
}

static void answered(void *ctx, int status, struct wire_blob result)
{
	struct scrub_objects *so = ctx;
	struct place_listing *p = BY_ID_FIND(so->places, so->nr_places, so->sought.place);

	if (so->verb == OBJECT_LIST && !status) {
		p->page.len = 0;
		if (result.len)
			wire_put_bytes(&p->page, result.p, result.len);
		p->rest = wire_blob_of(&p->page);
		p->has_ended = !result.len;
		so->has_listed = true;
	} else if (so->verb == OBJECT_GET && (!status || status == -ENOENT || status == -EIO)) {
		if (status == -ENOENT || (status && data_place_damage_is_final(p->id)))
			note_missing(so);
		else if (missing_has(&so->known, &so->sought))
			missing_add(&so->returned, &so->sought);
		so->sought.place = 0;
	} else {
		note_failure(so, p, status);
	}
	volume_wake(so->v);
}

/* Drops the names before NAME from the page. Returns true if NAME comes next, with no other SIZE.
 */
static bool is_listed(struct place_listing *p, const char *name, uint32_t size)
{
	struct wire_blob behind = p->rest;

	for (const char *next; (next = object_names_next(&behind)); p->rest = behind) {
		const int order = strncmp(next, name, strlen(name));
		const char *space = strchr(next, ' ');
		const int64_t listed = space ? strtoll(space, NULL, 10) : -1;

		if (order >= 0)
			return !order && (listed < 0 || object_size_fits((uint64_t)listed, size));
	}
	return false;
}

/* Returns true if it is done with so->sought, and false if it has asked the place. */
static bool look_for_object(struct scrub_objects *so)
{
	struct object_request rq = { .verb = OBJECT_GET,
				     .place = so->sought.place,
				     .name = object_name(so->v->fs, &so->sought),
				     .len = place_is_stripe(so->sought.place) ? so->sought.size : 1,
				     .size = so->sought.size };
	struct place_listing *p = BY_ID_ADD(so->places, so->nr_places, rq.place);

	if (data_place_is_destroyed(so->v->svc->config, rq.place)) {
		note_missing(so);
		return true;
	}
	so->found.incomplete_steps += !p;
	if (!p || p->is_given_up)
		return true;
	/* A listing also has the objects that a read has found damaged. */
	if (!missing_has(&so->known, &so->sought)) {
		if (is_listed(p, rq.name.text, so->sought.size))
			return true;
		if (!p->rest.len && !p->has_ended && !so->has_listed) {
			rq.verb = OBJECT_LIST;
			rq.wants_sizes = true;
			rq.name.text[strlen(rq.name.text) - 1] = '\0';
		}
	}
	so->verb = rq.verb;
	if (object_call(so->v->svc->objects, &rq, answered, so, &so->call) < 0)
		note_failure(so, p, -ENOMEM);
	return false;
}

/* Returns false at the end of the keys of that kind. */
static bool next_key(struct scrub_objects *so, struct view_scan *s)
{
	if (!view_next(s)) {
		so->found.read_errors += s->err < 0;
		return false;
	}
	so->next = meta_key_copy(s->at.key, s->at.klen);
	meta_key_behind(&so->next);
	return true;
}

static void check_catalog(struct scrub_objects *so)
{
	VIEW_SCAN(s, store_view(so->v->store), &so->next, VIEW_SAME_KIND);
	struct catalog_entry entry;

	for (unsigned i = 0; i < KEYS_PER_STEP; i++) {
		if (so->sought.place && !look_for_object(so))
			return;
		so->sought.place = 0;
		so->has_listed = false;
		so->failing_ms = 0;
		if (!next_key(so, &s)) {
			so->next = *KEY_KIND(META_MAP_ROW);
			return;
		}
		if (!catalog_decode(s.at.val, s.at.vlen, &entry))
			so->sought = entry.object;
	}
}

/* ---- files ---- */

static int by_writer_and_number(const void *a_, const void *b_)
{
	const struct wire_object *a = a_, *b = b_;

	if (a->writer != b->writer)
		return a->writer < b->writer ? -1 : 1;
	return (a->number > b->number) - (a->number < b->number);
}

/* An object that has moved since the GET has another copy number. */
static bool is_missing(const struct scrub_objects *so, const struct wire_object *current)
{
	const struct wire_object *o = so->nr_missing ? bsearch(current, so->missing, so->nr_missing,
							       sizeof(*o), by_writer_and_number) :
						       NULL;

	return o && o->copy == current->copy;
}

static void check_row(struct scrub_objects *so, const struct view_scan *s,
		      const struct map_row *row)
{
	struct wire_object_part part;
	const bool has_object = row->kind == MAP_OBJECT &&
				!map_locate(s->view, s->number, row, &part);
	MAP_HEAD(head);

	if (row->kind == MAP_INLINE || (has_object && !is_missing(so, &part.object)))
		return;
	if (!map_head_load(s->view, s->number, &head) && map_row_is_cut(&head, row))
		return;
	so->unmapped_bytes += has_object ? 0 : row->end - row->off;
	so->found.blocks_lost += blocks_of(row->end - row->off);
	scrub_report_add_inode(&so->found, s->number);
	if (so->logged_ino != s->number)
		log_error("scrub", "%s: inode %" PRIu64 " lacks a part at byte %" PRIu64,
			  so->v->name, s->number, row->off);
	so->logged_ino = s->number;
}

static void check_rows(struct scrub_objects *so)
{
	VIEW_SCAN(s, store_view(so->v->store), &so->next, VIEW_SAME_KIND);
	struct map_row row;

	for (unsigned i = 0; i < KEYS_PER_STEP; i++) {
		if (!next_key(so, &s)) {
			so->next.len = 0;
			return;
		}
		if (map_row_decode(&s.at, &row) < 0)
			so->found.read_errors++;
		else
			check_row(so, &s, &row);
	}
}

/* ---- the result ---- */

/* Reads may have added to the record meanwhile. A destroyed place is counted without it. */
static void update_record(const struct scrub_objects *so, bool notes_loss)
{
	struct volume *v = so->v;
	struct catalog_entry entry;
	struct missing_objects m;
	const bool was_empty = !missing_load(store_view(v->store), &m) && !missing_bytes(&m);
	uint64_t known_bytes, unlisted_bytes = m.unlisted_bytes;

	for (size_t i = 0; i < so->returned.nr; i++)
		missing_remove(&m, &so->returned.listed[i]);
	known_bytes = missing_bytes(&m);
	m.unlisted_bytes = so->unmapped_bytes;
	for (size_t i = 0; i < so->nr_missing; i++)
		if (!data_place_is_destroyed(v->svc->config, so->missing[i].place) &&
		    !catalog_load(store_view(v->store), &so->missing[i], &entry) &&
		    entry.object.copy == so->missing[i].copy)
			missing_add(&m, &entry.object);
	if (so->found.incomplete_steps)
		m.unlisted_bytes = MAX(m.unlisted_bytes, unlisted_bytes);
	if (notes_loss && missing_bytes(&m) > known_bytes)
		data_loss_note(v, LOSS_BLOCKS);
	if (missing_bytes(&m) > known_bytes)
		repacker_note_missing(&v->serving->objects.repack, &m);
	if (!was_empty || missing_bytes(&m))
		commit_txn(v, missing_put(&m, &v->txn.meta));
}

/* The result shall not name the files that a salvage is about to save. */
static bool awaits_salvage(const struct scrub_objects *so)
{
	const struct object_service *s = &so->v->serving->objects;

	return so->known.nr && (s->repack.must_salvage || repacker_is_busy(&s->repack)) &&
	       volume_now_ms(so->v) < so->began_ms + SALVAGE_MS;
}

bool scrub_objects_step(struct scrub_objects *so, struct scrub_report *report)
{
	/* A newer primary may have deleted the objects that a former one misses. */
	if (so->call || volume_now_ms(so->v) < so->due_ms || !volume_may_answer(so->v) ||
	    awaits_salvage(so))
		return false;
	if (so->next.len) {
		(so->next.b[0] == META_OBJECT ? check_catalog : check_rows)(so);
		/* The pump must not run through all keys in one turn of the loop. */
		if (!so->call)
			so->due_ms = MAX(so->due_ms, volume_now_ms(so->v) + 1);
		return false;
	}
	update_record(so, report != NULL);
	if (!report)
		return true;
	if (!so->is_second && so->nr_missing && so->v->serving->objects.repack.must_salvage) {
		release_check(so);
		begin_check(so, so->v, true);
		return false;
	}
#define X(name) report->name += so->found.name;
	SCRUB_COUNTERS(X)
#undef X
	for (size_t i = 0; i < SCRUB_INODES_MAX && so->found.inodes[i]; i++)
		scrub_report_add_inode(report, so->found.inodes[i]);
	return true;
}
