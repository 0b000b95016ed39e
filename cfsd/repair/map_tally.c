/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/map_tally.h"

#include <errno.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "common/hash.h"
#include "fs/objects/catalog.h"
#include "fs/objects/map_edit.h"
#include "fs/snapshot/versions.h"

struct tallied_id {
	uint64_t writer, number;
};

struct tallied_object {
	struct tallied_id id;
	uint64_t bytes;
	UT_hash_handle hh;
};

void map_tally_release(struct map_tally *t)
{
	HASH_FREE_ALL(t->objects);
}

int map_tally_add(struct map_tally *t, const struct map_row *row)
{
	const struct tallied_id id = { row->id.writer, row->id.number };
	struct tallied_object *o;

	t->last_serial = MAX(t->last_serial, row->serial);
	if (row->kind != MAP_OBJECT)
		return 0;
	/* NOLINTNEXTLINE(clang-analyzer-core.Undefined*): it cannot read a struct as bytes */
	o = HASH_LOOKUP_OR_ADD(t->objects, id, id);
	if (!o)
		return -ENOMEM;
	o->bytes += row->end - row->off;
	return 0;
}

uint64_t map_tally_bytes(const struct map_tally *t, const struct wire_object *id)
{
	const struct tallied_id key = { id->writer, id->number };
	/* NOLINTNEXTLINE(clang-analyzer-core.Undefined*): it cannot read a struct as bytes */
	const struct tallied_object *o = HASH_LOOKUP(t->objects, id, key);

	return o ? o->bytes : 0;
}

int map_tally_take(struct map_tally *t, const struct fs_view *view)
{
	VIEW_SCAN(s, view, KEY_KIND(META_MAP_ROW), VIEW_SAME_KIND);
	struct map_row row;

	while (view_next(&s))
		if (!map_row_decode(&s.at, &row))
			s.err = map_tally_add(t, &row);
	return s.err;
}

/* ---- the catalog ---- */

struct fitting {
	const struct fs_view *view;
	struct map_tally tally;
	struct key_overlay keys; /* the new values; those of `u` are counted from zero */
	struct batch *batch;
	bool keeps_garbage;
};

static int clear_usage(struct fitting *f)
{
	VIEW_SCAN(s, f->view, KEY_KIND(META_PLACE), VIEW_SAME_KIND);

	while (view_next(&s))
		s.err = key_overlay_set(&f->keys, KEY_OF(META_PLACE, s.number), NULL, 0);
	return s.err;
}

static int fit_entries(struct fitting *f)
{
	VIEW_SCAN(s, f->view, KEY_KIND(META_OBJECT), VIEW_SAME_KIND);
	struct catalog_entry e;

	while (view_next(&s)) {
		const uint64_t bytes = catalog_decode(s.at.val, s.at.vlen, &e) ?
					       0 :
					       map_tally_bytes(&f->tally, &e.object);

		if (!bytes) {
			s.err = batch_del(f->batch, s.at.key, s.at.klen);
			continue;
		}
		s.err = catalog_count(&f->keys, e.object.place, e.object.size, 0);
		if (!s.err && e.referenced != bytes) {
			e.referenced = bytes;
			s.err = catalog_save(&f->keys, &e);
		}
	}
	return s.err;
}

/* Another copy of an object is garbage while the object itself is in use. */
static bool is_in_use(const struct fitting *f, const struct wire_object *o)
{
	struct catalog_entry e;

	return map_tally_bytes(&f->tally, o) &&
	       (catalog_load(f->view, o, &e) || e.object.copy == o->copy);
}

static int fit_garbage(struct fitting *f)
{
	VIEW_SCAN(s, f->view, KEY_KIND(META_GARBAGE), VIEW_SAME_KIND);
	struct catalog_entry e;

	while (view_next(&s))
		if (!f->keeps_garbage || catalog_decode(s.at.val, s.at.vlen, &e) ||
		    is_in_use(f, &e.object))
			s.err = batch_del(f->batch, s.at.key, s.at.klen);
		else
			s.err = catalog_count(&f->keys, e.object.place, 0, e.object.size);
	return s.err;
}

static int fit_serial(struct fitting *f)
{
	uint8_t val[sizeof(uint64_t)];
	uint64_t serial = 0;
	int r = map_last_serial(f->view, &serial);

	if (r != -EBADMSG && (r < 0 || serial >= f->tally.last_serial))
		return r;
	put_le64(val, MAX(f->tally.last_serial, 1));
	return batch_put_key(f->batch, KEY_MAP_SERIAL, val, sizeof(val));
}

static int write_changes(struct fitting *f)
{
	for (size_t i = 0; i < f->keys.nr_items; i++) {
		const struct batch_item *it = &f->keys.items[i];
		const struct meta_key key = meta_key_copy(it->key, it->klen);
		VIEW_VALUE(old);

		if (!it->val)
			batch_del_key(f->batch, &key);
		else if (view_get(f->view, &key, &old) || old.len != it->vlen ||
			 memcmp(old.p, it->val, old.len) != 0)
			batch_put_key(f->batch, &key, it->val, it->vlen);
	}
	return f->batch->err;
}

int map_tally_fit_catalog(const struct fs_view *view, bool keeps_garbage, struct batch *b)
{
	static int (*const steps[])(struct fitting *f) = { clear_usage, fit_entries, fit_garbage,
							   fit_serial, write_changes };
	struct fitting f = { .view = view, .batch = b, .keeps_garbage = keeps_garbage };
	int r = map_tally_take(&f.tally, view);

	key_overlay_init(&f.keys, view);
	for (size_t i = 0; !r && i < sizeof(steps) / sizeof(steps[0]); i++)
		r = steps[i](&f);
	key_overlay_release(&f.keys);
	map_tally_release(&f.tally);
	return r;
}
