/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/hidden_use.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/array.h"
#include "common/bytes.h"
#include "fs/snapshot/snapshot_view.h"

enum { ROW_BYTES = ROW_BLOCKS * BLOCK_SIZE };

static int ignore_bad_key(int status)
{
	return status == -ESTALE || status == -EBADMSG ? 0 : status;
}

/* The block begins at OFF in INO, and its file has REST bytes from there on. */
static int add_block(struct hidden_use *use, uint64_t ino, uint64_t off, uint64_t rest)
{
	const struct used_range range = { ino, off, off + MIN(rest, BLOCK_SIZE) };
	struct used_range *last = use->nr ? &use->v[use->nr - 1] : NULL;

	if (!last || last->ino != ino || last->end != off)
		return ARRAY_ADD(use->v, use->nr, range);
	last->end = range.end;
	return 0;
}

/* Adds the blocks of row INDEX of IN that the snapshot reads from shadows, or those from IN. */
static int add_row(struct hidden_use *use, const struct snapshot_view *sv, const struct inode *in,
		   uint32_t index, bool wants_saved)
{
	const struct meta_key key = row_key(in->ino, index);
	struct block_row row;
	uint64_t bits;
	int r = snapshot_data_bits(&sv->view, in, index, &bits);

	if (!r)
		r = row_resolve(&sv->all, &key, sv->snapshot->id, &row);
	if (r)
		return ignore_bad_key(r);
	bits &= wants_saved ? row.saved : ~row.saved;
	for (unsigned i = 0; !r && i < ROW_BLOCKS; i++) {
		const uint64_t off = ((uint64_t)index * ROW_BLOCKS + i) * BLOCK_SIZE;

		if (!(bits >> i & 1))
			continue;
		if (wants_saved)
			r = add_block(use, row.places[i].shadow,
				      (uint64_t)row.places[i].block * BLOCK_SIZE, in->size - off);
		else
			r = add_block(use, in->ino, off, in->size - off);
	}
	return r;
}

/* Of all snapshots that see a version, the newest reads whatever the older ones read. */
static int add_shadows(struct hidden_use *use, const struct snapshots *all)
{
	const struct meta_key prefix = version_prefix(KEY_KIND(META_SAVED_BLOCKS));
	PREFIX_SCAN(s, all->live, &prefix, &prefix);

	while (prefix_next(&s)) {
		struct snapshot_view sv;
		struct meta_key key;
		struct inode in;
		uint32_t tag;
		int r;

		if (!version_parse(&s.scan.at, &key, &tag))
			continue;
		snapshot_view_init(&sv, *all, snapshot_before(all->table, tag + 1));
		r = sv.snapshot ? inode_load(&sv.view, get_be64(key.b + 1), &in) : -ESTALE;
		s.scan.err = r ? ignore_bad_key(r) : add_row(use, &sv, &in, row_index(&key), true);
	}
	return s.scan.err;
}

static int add_unsaved_blocks(struct hidden_use *use, const struct snapshot_view *sv,
			      const struct inode *in)
{
	int r = 0;

	for (uint64_t off = 0; !r && off < in->size; off += ROW_BYTES - off % ROW_BYTES) {
		r = ignore_bad_key(blocks_seek(&sv->view, in, off, false, &off));
		if (!r)
			r = add_row(use, sv, in, (uint32_t)(off / ROW_BYTES), false);
	}
	return r == -ENXIO ? 0 : r;
}

/* A block that an older snapshot reads from the file is unchanged, so the newest reads it too. */
static int add_removed_file(struct hidden_use *use, const struct snapshots *all, uint64_t ino)
{
	for (const struct snapshot *s = snapshot_newest(all->table); s;
	     s = snapshot_before(all->table, s->id)) {
		struct snapshot_view sv;
		struct inode in;
		int r;

		snapshot_view_init(&sv, *all, s);
		r = inode_load(&sv.view, ino, &in);
		if (!r && snapshot_has_blocks(&in))
			return add_unsaved_blocks(use, &sv, &in);
		if (ignore_bad_key(r) < 0)
			return r;
	}
	return 0;
}

static int add_removed_files(struct hidden_use *use, const struct snapshots *all)
{
	VIEW_SCAN(s, all->live, KEY_INODE(0), VIEW_SAME_KIND);
	struct inode in;

	while (view_next(&s) && s.number < SHADOW_FIRST)
		if (!inode_decode(s.number, s.at.val, s.at.vlen, &in) && in.flags & INODE_HIDDEN)
			s.err = add_removed_file(use, all, in.ino);
	return s.err;
}

static int by_inode_and_offset(const void *a_, const void *b_)
{
	const struct used_range *a = a_, *b = b_;

	if (a->ino != b->ino)
		return a->ino < b->ino ? -1 : 1;
	return (a->off > b->off) - (a->off < b->off);
}

int hidden_use_find(const struct fs_view *view, struct hidden_use *use)
{
	struct snapshot_table table;
	const struct snapshots all = { view, &table };
	int r = snapshot_table_load(view, &table);

	if (r < 0)
		return r == -ENOENT ? 0 : ignore_bad_key(r);
	r = add_removed_files(use, &all) ?: add_shadows(use, &all);
	if (use->nr)
		qsort(use->v, use->nr, sizeof(*use->v), by_inode_and_offset);
	return r;
}

size_t hidden_use_first(const struct hidden_use *use, uint64_t ino)
{
	size_t low = 0, high = use->nr;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (use->v[middle].ino < ino)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}
