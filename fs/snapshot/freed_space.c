/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/freed_space.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/hash.h"
#include "fs/objects/catalog.h"
#include "fs/objects/map.h"

/* So many rows take a few milliseconds. */
enum { ROWS_PER_STEP = 1024, ITEM_LEN = 24 };

/* ---- at the primary ---- */

static int add_row(struct freed_space *f, const struct map_row *row)
{
	struct catalog_entry entry;
	uint8_t val[ITEM_LEN];
	int r = row->kind == MAP_OBJECT ? catalog_load(f->live, &row->id, &entry) : -ENOENT;

	f->nr_rows++;
	if (row->kind == MAP_INLINE || (!r && entry.referenced <= entry.object.size)) {
		f->bytes += row->end - row->off;
		return 0;
	}
	if (r < 0)
		return r == -ENOENT ? 0 : r;
	put_le64(val, row->end - row->off);
	put_le64(val + 8, entry.referenced);
	put_le64(val + 16, entry.object.size);
	return batch_put_key(f->shared, KEY_OBJECT(&row->id), val, sizeof(val));
}

static int add_run(struct freed_space *f, struct shadow_place at, unsigned nr_blocks)
{
	const uint64_t start = (uint64_t)at.block * BLOCK_SIZE,
		       end = start + (uint64_t)nr_blocks * BLOCK_SIZE,
		       off = map_blank_end(f->live, at.shadow, start, end);
	MAP_ROWS(rows);
	int r = f->live->has_maps ? map_list(f->live, at.shadow, off, end, SIZE_MAX, &rows) : 0;

	f->bytes += end - off;
	for (size_t i = 0; !r && i < rows.nr; i++) {
		const struct map_row row = map_row_clip(rows.v[i], off, end);

		f->bytes -= row.end - row.off;
		r = add_row(f, &row);
	}
	return r;
}

int freed_space_add_blocks(struct freed_space *f, const struct block_row *row, uint64_t bits)
{
	struct block_row going = *row;
	int r = 0;

	going.saved &= bits;
	for (unsigned at = 0, nr; !r && at < ROW_BLOCKS; at += MAX(nr, 1)) {
		nr = going.saved >> at & 1 ? row_run(&going, at) : 0;
		if (nr && going.places[at].shadow)
			r = add_run(f, going.places[at], nr);
	}
	return r;
}

int freed_space_add_file(struct freed_space *f, uint64_t ino, uint64_t bytes)
{
	MAP_HEAD(head);
	int r = f->live->has_maps ? map_head_load(f->live, ino, &head) : 0;

	f->bytes += bytes - MIN(bytes, head.bytes);
	if (r < 0 || !head.bytes)
		return r;
	f->file = ino;
	f->off = 0;
	return freed_space_continue(f);
}

int freed_space_continue(struct freed_space *f)
{
	MAP_ROWS(rows);
	int r = map_list_all(f->live, f->file, f->off, UINT64_MAX, ROWS_PER_STEP, &rows);

	for (size_t i = 0; !r && i < rows.nr; i++)
		r = add_row(f, &rows.v[i]);
	f->off = rows.until;
	if (rows.until == UINT64_MAX)
		f->file = 0;
	return r;
}

bool freed_space_is_step_over(const struct freed_space *f)
{
	return f->file || f->nr_rows >= ROWS_PER_STEP;
}

/* A version of an inode stands for a whole file if that was removed, and is hidden now. */
static uint64_t most_kept_by(const struct fs_view *live, const struct meta_key *key)
{
	struct inode in;
	uint64_t ino;

	if (key->b[0] == META_SAVED_BLOCKS)
		return (uint64_t)ROW_BLOCKS * BLOCK_SIZE;
	if (meta_key_number(key->b, key->len, META_INODE, &ino) &&
	    !inode_load_stored(live, ino, &in) && in.flags & INODE_HIDDEN)
		return BLOCK_SIZE + in.size;
	return BLOCK_SIZE;
}

bool freed_space_may_reach(const struct fs_view *live, uint32_t id, uint64_t bytes)
{
	const struct meta_key first = version_index_prefix(id);
	VIEW_SCAN(s, live, &first, VIEW_SAME_KIND);
	struct meta_key key;
	uint64_t sum = 0;

	while (sum < bytes && view_next(&s))
		sum += version_index_parse(&s.at, &key) ? most_kept_by(live, &key) : BLOCK_SIZE;
	return sum >= bytes || s.err;
}

/* ---- in the command ---- */

struct shared_object {
	struct object_id {
		uint8_t bytes[16]; /* of its key, behind the letter */
	} id;
	uint64_t referenced, size;
	uint64_t going; /* the part of `referenced` that would go */
	UT_hash_handle hh;
};

int shared_objects_add(void *objects, const struct batch_item *item)
{
	struct shared_object **all = objects, *o;
	const uint8_t *key = item->key, *val = item->val;
	struct object_id id;

	if (item->klen != 1 + sizeof(id) || item->vlen < ITEM_LEN)
		return -EPROTO;
	memcpy(id.bytes, key + 1, sizeof(id.bytes));
	o = HASH_LOOKUP_OR_ADD(*all, id, id);
	if (!o)
		return -ENOMEM;
	o->going += get_le64(val);
	o->referenced = get_le64(val + 8);
	o->size = get_le64(val + 16);
	return 0;
}

uint64_t shared_objects_end(struct shared_object *objects)
{
	uint64_t bytes = 0;

	for (const struct shared_object *o = objects; o; o = o->hh.next)
		bytes += o->size - MIN(o->size, o->referenced - MIN(o->going, o->referenced));
	HASH_FREE_ALL(objects);
	return bytes;
}
