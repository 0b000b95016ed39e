/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/lost_files.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>

#include "cluster/config/config_stripe.h"
#include "common/array.h"
#include "common/by_id.h"
#include "common/bytes.h"
#include "common/file_tree.h"
#include "common/hash.h"
#include "fs/inode/dentry.h"
#include "fs/inode/inode.h"
#include "fs/objects/catalog.h"
#include "fs/objects/map.h"
#include "fs/objects/missing.h"
#include "fs/snapshot/snapshot_view.h"

struct sought_id {
	uint64_t writer, number;
};

struct sought_object {
	struct sought_id id;
	uint64_t copy;
	uint32_t place;
	unsigned nr_needed; /* shards, or the one object */
	unsigned stored; /* a bit for each slot that has it */
	bool is_missing;
	UT_hash_handle hh;
};

struct noted_inode {
	uint64_t ino, parent;
	char *name; /* of a directory */
	struct lost_range {
		uint64_t off, end;
	} *ranges; /* of a shadow */
	size_t nr_ranges;
	bool has_cuts, is_lost, is_named;
	UT_hash_handle hh;
};

struct loss_search {
	struct lost_files *lf;
	struct sought_object *objects;
	struct noted_inode *inodes;
	uint32_t *places; /* common/by_id.h */
	size_t nr_places;
	struct missing_objects known;
};

static int scan(struct loss_search *ls, uint8_t kind,
		int (*fn)(struct loss_search *ls, const struct view_scan *s))
{
	VIEW_SCAN(s, ls->lf->view, KEY_KIND(kind), VIEW_SAME_KIND);

	while (view_next(&s))
		s.err = fn(ls, &s);
	return s.err;
}

/* ---- objects ---- */

static struct sought_object *find_object(const struct loss_search *ls, const struct wire_object *o)
{
	const struct sought_id id = { o->writer, o->number };

	/* NOLINTNEXTLINE(clang-analyzer-core.Undefined*): it cannot read a struct as bytes */
	return HASH_LOOKUP(ls->objects, id, id);
}

static int note_object(struct loss_search *ls, const struct view_scan *s)
{
	struct sought_object *sought;
	struct catalog_entry e;
	struct sought_id id;

	if (catalog_decode(s->at.val, s->at.vlen, &e) ||
	    (e.object.place & PLACE_TIER && !ls->lf->list_tier))
		return 0;
	id = (struct sought_id){ e.object.writer, e.object.number };
	/* NOLINTNEXTLINE(clang-analyzer-core.Undefined*): it cannot read a struct as bytes */
	sought = HASH_LOOKUP_OR_ADD(ls->objects, id, id);
	if (!sought || !BY_ID_ADD(ls->places, ls->nr_places, e.object.place))
		return -ENOMEM;
	sought->copy = e.object.copy;
	sought->place = e.object.place;
	sought->nr_needed = 1;
	return 0;
}

/* A data volume, a tier, or a volume of a stripe set. */
struct holder {
	uint32_t id, place;
	unsigned nr_needed, slot;
};

/* False: NAME is behind the filesystem's objects. */
static bool note_stored(struct loss_search *ls, const char *name, const struct holder *h)
{
	struct sought_object *sought;
	struct wire_object o;
	uint32_t fs;

	if (!object_name_parse(name, &fs, &o))
		return true;
	sought = fs == ls->lf->fs ? find_object(ls, &o) : NULL;
	if (sought && sought->copy == o.copy && sought->place == h->place) {
		sought->nr_needed = h->nr_needed;
		sought->stored |= 1U << h->slot;
	}
	return fs == ls->lf->fs;
}

/* A name with a size is that of a damaged shard. */
static int search_listing(struct loss_search *ls, const struct holder *h, lost_files_list list)
{
	struct object_name after = object_name(ls->lf->fs, &(struct wire_object){ 0 });
	struct wire_writer page = { 0 };
	int r = 0;

	for (bool has_more = true; !r && has_more; page.len = 0) {
		struct wire_blob names;

		r = list(ls->lf->ctx, h->id, after.text, &page) ?: page.err;
		names = wire_blob_of(&page);
		has_more = false;
		for (const char *name; !r && (name = object_names_next(&names));) {
			has_more = strchr(name, ' ') || note_stored(ls, name, h);
			snprintf(after.text, sizeof(after.text), "%.*s", (int)strcspn(name, " "),
				 name);
		}
	}
	wire_writer_release(&page);
	return r;
}

static int search_volume(struct loss_search *ls, const struct holder *h)
{
	const struct fs_view *volume = ls->lf->open_volume(ls->lf->ctx, h->id);
	struct object_name name = object_name(ls->lf->fs, &(struct wire_object){ 0 });

	if (!volume)
		return 0;
	/* The record of missing objects is full, so it does not have all the damaged ones. */
	if (place_is_stripe(h->place) && ls->lf->list_shards && ls->known.nr == MISSING_LISTED_MAX)
		return search_listing(ls, h, ls->lf->list_shards);

	VIEW_SCAN(s, volume, KEY_DENTRY(INODE_ROOT, name.text), VIEW_SAME_NUMBER);

	while (view_next(&s)) {
		size_t len;
		const char *text = meta_key_name(s.at.key, s.at.klen, &len);

		snprintf(name.text, sizeof(name.text), "%.*s", (int)len, text);
		if (!note_stored(ls, name.text, h))
			break;
	}
	return s.err;
}

static int search_place(struct loss_search *ls, uint32_t place)
{
	struct stripe set;
	int r = 0;

	if (place & PLACE_TIER)
		return search_listing(ls, &(struct holder){ place & ~PLACE_TIER, place, 1 },
				      ls->lf->list_tier);
	if (!place_is_stripe(place))
		return search_volume(ls, &(struct holder){ place, place, 1 });
	config_stripe_load(ls->lf->config, place, &set);
	for (unsigned i = 0; !r && i < set.nr_volumes; i++)
		r = search_volume(ls, &(struct holder){ set.volumes[i]->id, place, set.k,
							set.volumes[i]->slot });
	return r;
}

/* In a running cluster the object may have moved since the first look at the catalog. */
static int confirm_missing(struct loss_search *ls, const struct view_scan *s)
{
	struct catalog_entry e;
	struct sought_object *sought = catalog_decode(s->at.val, s->at.vlen, &e) ?
					       NULL :
					       find_object(ls, &e.object);

	if (sought)
		sought->is_missing = (unsigned)__builtin_popcount(sought->stored) <
					     sought->nr_needed &&
				     sought->copy == e.object.copy;
	return 0;
}

/* A listing also has the objects that a read has found damaged. */
static void add_known_missing(struct loss_search *ls)
{
	for (size_t i = 0; i < ls->known.nr; i++) {
		struct sought_object *sought = find_object(ls, &ls->known.listed[i]);

		if (sought)
			sought->is_missing = true;
	}
}

static int find_missing_objects(struct loss_search *ls)
{
	int r = missing_load(ls->lf->view, &ls->known) ?: scan(ls, META_OBJECT, note_object);

	for (size_t i = 0; !r && i < ls->nr_places; i++)
		r = search_place(ls, ls->places[i]);
	return r < 0 ? r : scan(ls, META_OBJECT, confirm_missing);
}

/* ---- inodes ---- */

static struct noted_inode *get_inode(struct loss_search *ls, uint64_t ino)
{
	return HASH_LOOKUP_OR_ADD(ls->inodes, ino, ino);
}

static struct noted_inode *find_inode(const struct loss_search *ls, uint64_t ino)
{
	return HASH_LOOKUP(ls->inodes, ino, ino);
}

static int note_cuts(struct loss_search *ls, const struct view_scan *s)
{
	struct noted_inode *file = get_inode(ls, s->number);

	if (file)
		file->has_cuts = true;
	return file ? 0 : -ENOMEM;
}

static int check_row(struct loss_search *ls, const struct view_scan *s)
{
	const struct sought_object *sought;
	struct noted_inode *file;
	struct map_row row;
	MAP_HEAD(head);
	int r = map_row_decode(&s->at, &row);

	if (r)
		return r;
	sought = row.kind == MAP_OBJECT ? find_object(ls, &row.id) : NULL;
	if (row.kind != MAP_LOST && !(sought && sought->is_missing))
		return 0;
	file = get_inode(ls, s->number);
	if (!file || (file->is_lost && file->ino < SHADOW_FIRST))
		return file ? 0 : -ENOMEM;
	r = file->has_cuts ? map_head_load(ls->lf->view, s->number, &head) : 0;
	if (r || map_row_is_cut(&head, &row))
		return r;
	ls->lf->nr_nameless += !file->is_lost;
	file->is_lost = true;
	if (file->ino < SHADOW_FIRST)
		return 0;
	return ARRAY_ADD(file->ranges, file->nr_ranges, ((struct lost_range){ row.off, row.end }));
}

/* ---- names ---- */

static char *copy_name(const struct view_scan *s)
{
	size_t len;
	const char *name = meta_key_name(s->at.key, s->at.klen, &len);

	return strndup(name, len);
}

static int note_directory(struct loss_search *ls, const struct view_scan *s)
{
	struct noted_inode *dir;
	struct dentry d;

	if (dentry_decode(s->at.val, s->at.vlen, &d) || d.type != DT_DIR)
		return 0;
	dir = get_inode(ls, d.ino);
	if (dir && !dir->name) {
		dir->parent = s->number;
		dir->name = copy_name(s);
	}
	return dir && dir->name ? 0 : -ENOMEM;
}

/* Renames during the scan can hide a directory or make a circle. The path then begins with "?". */
static char *make_path(const struct loss_search *ls, const struct view_scan *s)
{
	size_t steps_left = HASH_COUNT(ls->inodes);
	char *path = copy_name(s);

	for (uint64_t ino = s->number; path && ino != INODE_ROOT;) {
		const struct noted_inode *dir = steps_left-- ? find_inode(ls, ino) : NULL;
		_cleanup_free_ char *rest = path;

		path = file_join(dir && dir->name ? dir->name : "?", rest);
		ino = dir && dir->name ? dir->parent : INODE_ROOT;
	}
	return path;
}

static int tell_name(struct loss_search *ls, const struct view_scan *s)
{
	_cleanup_free_ char *path = NULL;
	struct dentry d;
	struct noted_inode *file = dentry_decode(s->at.val, s->at.vlen, &d) ? NULL :
									      find_inode(ls, d.ino);

	if (!file || !file->is_lost)
		return 0;
	path = make_path(ls, s);
	if (!path)
		return -ENOMEM;
	ls->lf->found(ls->lf->ctx, path);
	ls->lf->nr_named += !file->is_named;
	ls->lf->nr_nameless -= !file->is_named;
	file->is_named = true;
	return 0;
}

/* ---- snapshots ---- */

static int mark_removed_files(struct loss_search *ls, const struct snapshot_table *t, bool *keeps)
{
	const struct meta_key prefix = version_prefix(KEY_KIND(META_INODE));
	PREFIX_SCAN(s, ls->lf->view, &prefix, &prefix);
	struct meta_key key;
	uint64_t last_ino = 0;
	uint32_t tag, last_tag = 0;

	while (prefix_next(&s) && version_parse(&s.scan.at, &key, &tag)) {
		const uint64_t ino = get_be64(key.b + 1);
		const struct noted_inode *file = find_inode(ls, ino);
		const uint32_t after = ino == last_ino ? last_tag : 0;
		struct inode in;

		last_ino = ino;
		last_tag = tag;
		if (!file || !file->is_lost || file->is_named || s.scan.at.vlen <= 1 ||
		    inode_decode(ino, (const uint8_t *)s.scan.at.val + 1, s.scan.at.vlen - 1,
				 &in) ||
		    !snapshot_has_blocks(&in))
			continue;
		/* Version 0.3.0 also kept files that had no name in any snapshot. */
		for (size_t i = 0; (in.nlink || !after) && i < t->nr; i++)
			keeps[i] |= t->all[i].id > after && t->all[i].id <= tag &&
				    ino < t->all[i].next_ino;
	}
	return s.scan.err;
}

/* A bit for each saved block of ROW that lacks a part. */
static uint64_t lost_blocks(const struct loss_search *ls, const struct block_row *row)
{
	uint64_t bits = 0;

	for (unsigned i = 0; i < ROW_BLOCKS; i++) {
		const struct noted_inode *shadow = row->saved >> i & 1 ?
							   find_inode(ls, row->places[i].shadow) :
							   NULL;
		const uint64_t off = (uint64_t)row->places[i].block * BLOCK_SIZE;

		for (size_t k = 0; shadow && k < shadow->nr_ranges; k++)
			if (shadow->ranges[k].off < off + BLOCK_SIZE && shadow->ranges[k].end > off)
				bits |= (uint64_t)1 << i;
	}
	return bits;
}

static int mark_if_row_is_lost(const struct loss_search *ls, const struct snapshot_view *sv,
			       const struct meta_key *key, bool *keeps)
{
	struct block_row row = { 0 };
	struct inode in;
	uint64_t bits = 0;
	int r = inode_load(&sv->view, get_be64(key->b + 1), &in);

	if (!r)
		r = snapshot_data_bits(&sv->view, &in, row_index(key), &bits);
	if (!r)
		r = row_resolve(&sv->all, key, sv->snapshot->id, &row);
	*keeps = bits & lost_blocks(ls, &row);
	return r == -ESTALE ? 0 : r;
}

static int mark_saved_blocks(struct loss_search *ls, const struct snapshot_table *t, bool *keeps)
{
	const struct meta_key prefix = version_prefix(KEY_KIND(META_SAVED_BLOCKS));
	PREFIX_SCAN(s, ls->lf->view, &prefix, &prefix);
	struct snapshot_view sv;
	struct meta_key key;
	uint32_t tag;

	while (prefix_next(&s) && version_parse(&s.scan.at, &key, &tag)) {
		struct block_row row = { 0 };

		if (!s.scan.at.vlen ||
		    row_decode((const uint8_t *)s.scan.at.val + 1, s.scan.at.vlen - 1, &row) ||
		    !lost_blocks(ls, &row))
			continue;
		for (size_t i = 0; !s.scan.err && i < t->nr; i++) {
			if (keeps[i] || t->all[i].id > tag || !snapshot_is_listed(&t->all[i]))
				continue;
			snapshot_view_init(&sv, (struct snapshots){ ls->lf->view, t }, &t->all[i]);
			s.scan.err = mark_if_row_is_lost(ls, &sv, &key, &keeps[i]);
		}
	}
	return s.scan.err;
}

/*
 * A snapshot keeps removed files and old blocks whole, also their parts that were written after it.
 * No read would show that such a part is lost.
 */
static int tell_snapshots(struct loss_search *ls)
{
	bool keeps[SNAPSHOTS_MAX] = { 0 };
	struct snapshot_table t;
	int r = snapshot_table_load(ls->lf->view, &t);

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	r = mark_removed_files(ls, &t, keeps) ?: mark_saved_blocks(ls, &t, keeps);
	for (size_t i = 0; i < t.nr; i++)
		if (keeps[i] && snapshot_is_listed(&t.all[i]))
			ls->lf->found_snapshot(ls->lf->ctx, t.all[i].name);
	return r;
}

int lost_files_find(struct lost_files *lf)
{
	struct loss_search ls = { lf };
	int r = find_missing_objects(&ls);

	add_known_missing(&ls);
	if (!r)
		r = scan(&ls, META_MAP_CUT, note_cuts) ?: scan(&ls, META_MAP_ROW, check_row);
	if (!r && lf->nr_nameless)
		r = scan(&ls, META_DENTRY, note_directory) ?: scan(&ls, META_DENTRY, tell_name);
	if (!r && lf->nr_nameless && lf->found_snapshot)
		r = tell_snapshots(&ls);
	for (struct noted_inode *in = ls.inodes; in; in = in->hh.next) {
		free(in->name);
		free(in->ranges);
	}
	HASH_FREE_ALL(ls.inodes);
	HASH_FREE_ALL(ls.objects);
	free(ls.places);
	return r;
}
