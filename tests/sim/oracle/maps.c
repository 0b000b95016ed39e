/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/maps.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "fs/inode/inode.h"
#include "fs/objects/catalog.h"
#include "fs/objects/map.h"

enum { SUMS_MAX = 2048 };

enum sum_kind { SUM_HEAD, SUM_INLINE, SUM_CUTS, SUM_REFERENCES, SUM_OBJECTS, SUM_GARBAGE };

static const char *const sum_errors[] = {
	[SUM_HEAD] = "a map's head has another sum than its rows",
	[SUM_INLINE] = "inline rows and their bytes differ",
	[SUM_CUTS] = "a map's cuts and its key `c` differ",
	[SUM_REFERENCES] = "an object has other referenced bytes than its rows",
	[SUM_OBJECTS] = "the usage of a place differs from its objects",
	[SUM_GARBAGE] = "the usage of a place differs from its garbage",
};

/* What is counted is added and what is recorded is subtracted, so each sum ends at 0. */
struct audit {
	const struct fs_view *view;
	uint64_t epoch;
	uint64_t last_ino, last_end; /* of the row before */
	size_t nr_sums;
	struct sum {
		enum sum_kind kind;
		uint64_t id, number, value;
	} *sums;
};

static uint64_t *sum_of(struct audit *a, enum sum_kind kind, uint64_t id, uint64_t number)
{
	for (struct sum *s = a->sums; s < a->sums + a->nr_sums; s++)
		if (s->kind == kind && s->id == id && s->number == number)
			return &s->value;
	assert(a->nr_sums < SUMS_MAX);
	a->sums[a->nr_sums] = (struct sum){ kind, id, number, 0 };
	return &a->sums[a->nr_sums++].value;
}

/* These return what is wrong with the key at which S stands, or NULL. */

static const char *audit_row(struct audit *a, const struct view_scan *s)
{
	struct map_row row;
	struct inode in;
	MAP_ROWS(found);

	if (map_row_decode(&s->at, &row) < 0 || row.kind == MAP_LOST)
		return "a row is lost";
	if (a->last_ino == s->number && row.off < a->last_end)
		return "rows overlap";
	if (map_list_all(a->view, s->number, row.end - 1, row.end, 1, &found) < 0 || !found.nr)
		return "a row lies behind the end of its map";
	if (!found.v->is_cut &&
	    (inode_load_stored(a->view, s->number, &in) < 0 || row.end > in.size))
		return "a row lies outside any file";
	a->last_ino = s->number;
	a->last_end = row.end;
	*sum_of(a, SUM_HEAD, s->number, 0) += row.end - row.off;
	if (row.kind == MAP_INLINE)
		*sum_of(a, SUM_INLINE, s->number, 0) += row.end - row.off;
	else
		*sum_of(a, SUM_REFERENCES, row.id.writer, row.id.number) += row.end - row.off;
	return NULL;
}

static const char *audit_head(struct audit *a, const struct view_scan *s)
{
	MAP_HEAD(head);

	if (map_head_load(a->view, s->number, &head) < 0 || (!head.bytes && !head.nr_cuts))
		return "a map's head is empty";
	*sum_of(a, SUM_HEAD, s->number, 0) -= head.bytes;
	*sum_of(a, SUM_CUTS, s->number, 0) += head.nr_cuts > 0;
	return NULL;
}

static const char *audit_object(struct audit *a, const struct view_scan *s)
{
	const struct known_object *known;
	struct catalog_entry e;
	VIEW_VALUE(garbage);

	if (catalog_decode(s->at.val, s->at.vlen, &e) < 0 || !e.referenced)
		return "an object without a row is no garbage";
	known = objects_find(object_name(SIM_FS, &e.object).text);
	if (!known || !known->is_acknowledged || known->place != e.object.place ||
	    known->size != e.object.size)
		return "a row names an object that was not stored";
	if (known->deleted_epoch && known->deleted_epoch <= a->epoch)
		return "a row names an object that was deleted";
	if (!view_get(a->view, KEY_GARBAGE(&e.object), &garbage))
		return "a row names an object that is garbage";
	*sum_of(a, SUM_REFERENCES, e.object.writer, e.object.number) -= e.referenced;
	*sum_of(a, SUM_OBJECTS, e.object.place, 0) += e.object.size;
	return NULL;
}

static const char *audit_key(struct audit *a, const struct view_scan *s)
{
	struct wire_place_usage usage;
	struct catalog_entry e;

	switch (*(const char *)s->at.key) {
	case META_MAP:
		return audit_head(a, s);
	case META_MAP_ROW:
		return audit_row(a, s);
	case META_OBJECT:
		return audit_object(a, s);
	case META_MAP_BYTES:
		*sum_of(a, SUM_INLINE, s->number, 0) -= s->at.vlen;
		return NULL;
	case META_MAP_CUT:
		--*sum_of(a, SUM_CUTS, s->number, 0);
		return NULL;
	case META_GARBAGE:
		if (catalog_decode(s->at.val, s->at.vlen, &e) < 0)
			return "a key `g` is malformed";
		*sum_of(a, SUM_GARBAGE, e.object.place, 0) += e.object.size;
		return NULL;
	case META_PLACE:
		if (catalog_usage_decode(s, &usage) < 0)
			return "a key `u` is malformed";
		*sum_of(a, SUM_OBJECTS, usage.place, 0) -= usage.bytes;
		*sum_of(a, SUM_GARBAGE, usage.place, 0) -= usage.garbage;
		return NULL;
	default:
		return NULL;
	}
}

void maps_survey(struct sim *sim, uint32_t node, const struct store *s, uint64_t epoch)
{
	_cleanup_free_ struct sum *sums = malloc(SUMS_MAX * sizeof(*sums));
	struct audit a = { store_view(s), epoch, .sums = sums };
	/* The other kinds have later letters. */
	VIEW_SCAN(scan, a.view, KEY_KIND(META_MAP_CUT), VIEW_TO_END);

	assert(sums);
	while (view_next(&scan)) {
		const char *wrong = audit_key(&a, &scan);

		if (wrong)
			sim_fail(sim, "%s on node%u (%#" PRIx64 ")", wrong, node, scan.number);
	}
	if (scan.err)
		sim_fail(sim, "the maps of node%u cannot be read", node);
	for (const struct sum *sum = sums; sum < sums + a.nr_sums; sum++)
		if (sum->value)
			sim_fail(sim, "%s on node%u (%#" PRIx64 ")", sum_errors[sum->kind], node,
				 sum->id);
}

void maps_compare_hidden(struct sim *sim, const struct store *a, const struct store *b)
{
	VIEW_SCAN(s, store_view(a), KEY_KIND(META_MAP_ROW), VIEW_SAME_KIND);
	struct map_row row;

	while (view_next(&s) && !map_row_decode(&s.at, &row)) {
		const size_t len = row.end - row.off;
		_cleanup_free_ uint8_t *bytes = malloc(2 * len);

		assert(bytes);
		if (map_read_hidden(store_view(a), s.number, bytes, len, row.off) < 0 ||
		    map_read_hidden(store_view(b), s.number, bytes + len, len, row.off) < 0 ||
		    memcmp(bytes, bytes + len, len) != 0)
			sim_fail(sim,
				 "the backing files of inode %" PRIu64
				 " differ under the row at %" PRIu64,
				 s.number, row.off);
	}
}

bool maps_name_object(const struct store *s, const char *name)
{
	struct catalog_entry entry;
	struct wire_object o;
	uint32_t fs;

	return object_name_parse(name, &fs, &o) && !catalog_load(store_view(s), &o, &entry) &&
	       entry.object.copy == o.copy;
}
