/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/packing.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/array.h"
#include "fs/inode/blocks.h"

/* A chunk in more pieces than this is packed anew. */
enum { PIECES_MAX = 32 };

static int add_range(struct packing *p, uint64_t ino, uint64_t off, uint64_t end)
{
	const struct wire_object_part part = {
		.ino = ino, .off = off, .len = (uint32_t)(end - off), .object_off = p->size
	};
	struct wire_object_part *last = p->nr_parts ? &p->parts[p->nr_parts - 1] : NULL;

	p->size += part.len;
	if (!last || last->ino != ino || last->off + last->len != off)
		return ARRAY_ADD(p->parts, p->nr_parts, part);
	last->len += part.len;
	return 0;
}

int packing_write_parts(const struct packing *p, const struct wire_object *o,
			struct wire_writer *to)
{
	for (size_t i = 0; i < p->nr_parts; i++) {
		struct wire_object_part part = p->parts[i];

		part.object = *o;
		wire_put_object_part(to, &part);
	}
	return to->err;
}

/* ---- a write-back batch ---- */

bool packing_is_bulk(const struct extent *e)
{
	return e->bytes && e->off >= object_sizes()->kept &&
	       (e->kind == EXTENT_APPEND || e->len >= object_sizes()->smallest_part);
}

/* Does an extent from AT on change bytes of E? */
static bool is_changed_later(struct wire_blob extents, size_t at, const struct extent *e)
{
	struct extent later;

	while (extent_next(extents.p, extents.len, &at, &later) > 0) {
		const bool cuts = later.kind == EXTENT_TRUNCATE || later.kind == EXTENT_REMOVE;

		if (later.ino == e->ino && later.off < e->off + e->len &&
		    (cuts || e->off < later.off + later.len))
			return true;
	}
	return false;
}

static bool becomes_part(struct wire_blob extents, size_t behind, const struct extent *e)
{
	return packing_is_bulk(e) && e->len >= object_sizes()->smallest_part &&
	       !is_changed_later(extents, behind, e);
}

int packing_of_extents(struct wire_blob extents, struct packing *p, struct txn *rest,
		       struct wire_writer *copy, struct wire_blob *ret_bytes)
{
	uint64_t size = 0;
	struct extent e;
	int r = 0;

	for (size_t at = 0; extent_next(extents.p, extents.len, &at, &e) > 0;)
		size += becomes_part(extents, at, &e) ? e.len : 0;
	if (size < object_sizes()->smallest || size > OBJECT_SIZE_MAX)
		return 0;
	for (size_t at = 0; !r && extent_next(extents.p, extents.len, &at, &e) > 0;) {
		if (!becomes_part(extents, at, &e)) {
			r = txn_add_extent(rest, &e);
			continue;
		}
		/* It frees the old blocks, and makes a snapshot save them. */
		if (e.kind == EXTENT_WRITE)
			r = txn_punch(rest, e.ino, e.off, e.len);
		if (!r && e.len < size)
			r = wire_put_bytes(copy, e.bytes, e.len);
		*ret_bytes = e.len < size ? wire_blob_of(copy) :
					    (struct wire_blob){ e.bytes, (uint32_t)size };
		if (!r)
			r = add_range(p, e.ino, e.off, e.off + e.len);
	}
	return r < 0 ? r : 1;
}

/* ---- a chunk ---- */

static bool is_on_volume(const struct fs_view *view, const struct map_row *row,
			 struct catalog_entry *ret_entry)
{
	return row->kind == MAP_OBJECT && !catalog_load(view, &row->id, ret_entry) &&
	       !(ret_entry->object.place & PLACE_TIER);
}

enum repack_need packing_repack_need(const struct catalog_entry *entry)
{
	const uint64_t eighths = 8 * entry->referenced / MAX(entry->object.size, 1);

	if (entry->object.place & PLACE_TIER)
		return eighths < 2 ? REPACK_ALWAYS : REPACK_NEVER;
	if (eighths < 6)
		return eighths < 4 ? REPACK_ALWAYS : REPACK_USEFUL;
	return eighths < 7 ? REPACK_URGENT : REPACK_NEVER;
}

/* Holes and reserved space stay as they are. */
static int add_backing_data(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end,
			    struct packing *p)
{
	int r = 0;

	for (uint64_t hole = end; !r && off < end; off = hole) {
		r = view->disk->seek(view->files, ino, off, false, &off);
		if (r < 0 || off >= end)
			break;
		r = view->disk->seek(view->files, ino, off, true, &hole);
		if (!r)
			r = hole > off ? add_range(p, ino, off, MIN(hole, end)) : -EAGAIN;
	}
	return r == -ENXIO ? 0 : r;
}

/* Returns how many rows of objects it has taken, or -errno. */
static int gather(const struct fs_view *view, uint64_t ino, uint64_t off,
		  const struct map_rows *rows, bool takes_all, struct packing *p)
{
	struct catalog_entry entry;
	int nr_taken = 0, r = 0;

	p->nr_parts = p->size = 0;
	for (size_t i = 0; !r && i < rows->nr; i++) {
		const struct map_row row = map_row_clip(rows->v[i], off, rows->until);
		const bool is_taken = is_on_volume(view, &row, &entry) &&
				      (takes_all || packing_repack_need(&entry) == REPACK_ALWAYS);

		r = add_backing_data(view, ino, off, row.off, p);
		if (!r && (is_taken || row.kind == MAP_INLINE))
			r = add_range(p, ino, row.off, row.end);
		nr_taken += is_taken;
		off = row.end;
	}
	if (!r)
		r = add_backing_data(view, ino, off, rows->until, p);
	return r < 0 ? r : nr_taken;
}

int packing_of_chunk(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end,
		     bool is_urgent, struct packing *p)
{
	const struct object_sizes *sizes = object_sizes();
	MAP_ROWS(rows);
	int r = map_list(view, ino, off, end, SIZE_MAX, &rows);

	if (!r)
		r = gather(view, ino, off, &rows, false, p);
	if (r < 0 || !p->size || (!r && !is_urgent && p->size < sizes->smallest))
		return MIN(r, 0);
	if (rows.nr + p->nr_parts > PIECES_MAX || (!r && p->size < sizes->smallest_part))
		r = gather(view, ino, off, &rows, true, p);
	return r < 0 ? r : r || p->size >= sizes->smallest_part;
}

/* ---- a quiet file ---- */

static int add_without_holes(const struct fs_view *view, const struct inode *in, uint64_t off,
			     uint64_t end, struct packing *p)
{
	int r = 0;

	for (uint64_t hole = end; !r && off < end; off = hole) {
		r = blocks_seek(view, in, off, false, &off);
		if (r < 0 || off >= end)
			break;
		r = blocks_seek(view, in, off, true, &hole);
		if (!r)
			r = add_range(p, in->ino, off, MIN(hole, end));
	}
	return r == -ENXIO ? 0 : r;
}

/* Adds the bytes from OFF up to the end of ROWS that the filesystem's own replicas have. */
static int add_own(const struct fs_view *view, const struct inode *in, uint64_t off,
		   const struct map_rows *rows, struct packing *p)
{
	int r = 0;

	for (const struct map_row *row = rows->v; !r && row < rows->v + rows->nr; row++) {
		if (row->kind == MAP_INLINE)
			continue;
		r = add_without_holes(view, in, off, row->off, p);
		off = row->end;
	}
	return r < 0 ? r : add_without_holes(view, in, off, rows->until, p);
}

/* Adds the own bytes of OFF..END if they are at most MAX. */
static int add_few(const struct fs_view *view, const struct inode *in, uint64_t off, uint64_t end,
		   uint32_t max, struct packing *p)
{
	struct packing own = { 0 };
	MAP_ROWS(rows);
	int r;

	if (off >= MIN(end, in->size))
		return 0;
	r = map_list(view, in->ino, off, MIN(end, in->size), SIZE_MAX, &rows) ?:
		    add_own(view, in, off, &rows, &own);
	for (size_t i = 0; !r && own.size <= max && i < own.nr_parts; i++)
		r = add_range(p, in->ino, own.parts[i].off, own.parts[i].off + own.parts[i].len);
	free(own.parts);
	return r;
}

int packing_of_file(const struct fs_view *view, const struct inode *in, struct packing *p)
{
	const struct object_sizes *sizes = object_sizes();
	const uint64_t kept = MAX(sizes->kept, BLOCK_SIZE);
	const uint64_t first_end = roundup(kept, sizes->chunk);
	const uint64_t last = MAX(first_end, (in->size - 1) / sizes->chunk * sizes->chunk);

	return add_few(view, in, 0, kept, UINT32_MAX, p)			  ?:
		       add_few(view, in, kept, first_end, sizes->smallest - 1, p) ?:
		       add_few(view, in, last, in->size, sizes->smallest - 1, p);
}

bool packing_leaves_nothing(const struct fs_view *view, const struct inode *in)
{
	struct packing own = { 0 };
	MAP_ROWS(rows);
	const int r = map_list(view, in->ino, 0, in->size, object_sizes()->rows_at_once, &rows) ?:
			      add_own(view, in, 0, &rows, &own);

	free(own.parts);
	return !r && rows.until >= in->size && !own.nr_parts;
}
