/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/map.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "common/array.h"
#include "common/bytes.h"
#include "fs/inode/blocks.h"
#include "fs/objects/catalog.h"

enum { ROW_KEY_LEN = 17, STRETCH_ROWS = 1024 };

int map_head_load(const struct fs_view *view, uint64_t ino, struct map_head *ret_head)
{
	struct map_head head = { 0 };
	VIEW_VALUE(val);
	int r = view->has_maps ? view_get(view, KEY_MAP(ino), &val) : -ENOENT;
	const uint8_t *p = val.p;

	*ret_head = head;
	if (r < 0)
		return r == -ENOENT ? 0 : r;
	if (val.len % MAP_CUT_LEN != MAP_HEAD_LEN)
		return -EBADMSG;
	head.bytes = get_le64(p);
	head.end = get_le64(p + 8);
	for (size_t at = MAP_HEAD_LEN; !r && at < val.len; at += MAP_CUT_LEN)
		r = ARRAY_ADD(head.cuts, head.nr_cuts,
			      ((struct map_cut){ get_le64(p + at), get_le64(p + at + 8),
						 get_le64(p + at + 16) }));
	*ret_head = head;
	return r;
}

int map_row_decode(const struct batch_item *it, struct map_row *ret_row)
{
	const uint8_t *p = it->val;

	if (it->klen != ROW_KEY_LEN || it->vlen != MAP_ROW_LEN || p[0] < MAP_OBJECT ||
	    p[0] > MAP_LOST)
		return -EBADMSG;
	*ret_row = (struct map_row){
		.kind = (enum map_kind)p[0],
		.off = get_le64(p + 1),
		.end = get_be64((const uint8_t *)it->key + 9),
		.serial = get_le64(p + 9),
		.id = { .writer = get_le64(p + 17), .number = get_le64(p + 25) },
		.object_off = get_le32(p + 33),
	};
	return ret_row->off < ret_row->end ? 0 : -EBADMSG;
}

struct map_row map_row_clip(struct map_row row, uint64_t off, uint64_t end)
{
	if (off > row.off && row.kind == MAP_OBJECT)
		row.object_off += (uint32_t)(off - row.off);
	row.off = MAX(row.off, off);
	row.end = MIN(row.end, end);
	return row;
}

/* No older row crosses an end of a cut. */
bool map_row_is_cut(const struct map_head *head, const struct map_row *row)
{
	for (size_t i = 0; i < head->nr_cuts; i++)
		if (row->serial < head->cuts[i].serial && row->off >= head->cuts[i].off &&
		    row->end <= head->cuts[i].end)
			return true;
	return false;
}

int map_list_all(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end, size_t max,
		 struct map_rows *rows)
{
	MAP_HEAD(head);
	struct map_row row = { 0 };
	int r = map_head_load(view, ino, &head);

	rows->nr = 0;
	rows->until = end;
	if (r < 0 || off >= MIN(end, head.end))
		return r;

	VIEW_SCAN(s, view, KEY_MAP_ROW(ino, off + 1), VIEW_SAME_NUMBER);

	while (row.end < MIN(end, head.end) && view_next(&s)) {
		r = map_row_decode(&s.at, &row);
		if (r < 0 || row.off >= end)
			return r;
		if (rows->nr == max) {
			rows->until = row.off;
			break;
		}
		row.is_cut = map_row_is_cut(&head, &row);
		s.err = ARRAY_ADD(rows->v, rows->nr, row);
	}
	return s.err;
}

int map_list(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end, size_t max,
	     struct map_rows *rows)
{
	int r = map_list_all(view, ino, off, end, max, rows);
	size_t nr = 0;

	for (size_t i = 0; i < rows->nr; i++)
		if (!rows->v[i].is_cut)
			rows->v[nr++] = rows->v[i];
	rows->nr = nr;
	return r;
}

bool map_overlaps(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end)
{
	enum { ROWS = 16 };
	MAP_ROWS(rows);

	return map_list(view, ino, off, end, ROWS, &rows) < 0 || rows.nr || rows.until < end;
}

int map_stretch(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end,
		uint64_t *ret_end)
{
	MAP_ROWS(rows);
	uint64_t at = off;
	int r = map_list(view, ino, off, end, STRETCH_ROWS, &rows);
	size_t i = 0;

	if (r < 0)
		return r;
	while (i < rows.nr && rows.v[i].kind == MAP_OBJECT && rows.v[i].off <= at)
		at = rows.v[i++].end;
	if (i) {
		*ret_end = MIN(at, end);
		return 1;
	}
	while (i < rows.nr && rows.v[i].kind != MAP_OBJECT)
		i++;
	*ret_end = i < rows.nr ? rows.v[i].off : rows.until;
	return 0;
}

uint64_t map_blank_end(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end)
{
	MAP_ROWS(rows);

	if (!view->disk || !view->disk->blank_end)
		return off;
	end = view->disk->blank_end(view->files, ino, off, end);
	if (end == off || map_list_all(view, ino, off, end, 1, &rows) < 0)
		return off;
	return rows.nr ? MAX(off, rows.v->off) : end;
}

uint64_t map_absent_bytes(const struct fs_view *view, uint64_t ino, uint64_t off)
{
	uint64_t end = UINT64_MAX;
	int r;

	if (!map_overlaps(view, ino, off, off + 1))
		return 0;
	r = view->disk->seek(view->files, ino, off, false, &end);
	if ((r < 0 && r != -ENXIO) || map_stretch(view, ino, off, end, &end) <= 0)
		return 0;
	return (end - off) / BLOCK_SIZE * BLOCK_SIZE;
}

/* ---- contents ---- */

int map_locate(const struct fs_view *view, uint64_t ino, const struct map_row *row,
	       struct wire_object_part *ret_part)
{
	struct catalog_entry entry;
	int r = catalog_load(view, &row->id, &entry);

	if (r < 0)
		return r == -ENOENT ? -EIO : r;
	if (row->end - row->off + row->object_off > entry.object.size)
		return -EBADMSG;
	*ret_part = (struct wire_object_part){ ino, row->off, (uint32_t)(row->end - row->off),
					       row->object_off, entry.object };
	return 0;
}

int map_check(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t len)
{
	const uint64_t end = off + len;
	MAP_ROWS(rows);
	int r = map_list(view, ino, off, end, SIZE_MAX, &rows);

	for (size_t i = 0; !r && i < rows.nr; off = rows.v[i++].end)
		if (off < rows.v[i].off)
			r = view->disk->check(view->files, ino, off, rows.v[i].off - off);
	return r < 0 || off >= end ? r : view->disk->check(view->files, ino, off, end - off);
}

int map_read_hidden(const struct fs_view *view, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	ssize_t n = len ? view->read(view->files, ino, buf, len, off) : 0;

	if (n < 0)
		return (int)n;
	memset((uint8_t *)buf + n, 0, len - (size_t)n);
	return 0;
}

/* PIECE is a part of ROW. */
static int read_row(const struct fs_view *view, uint64_t ino, const struct map_row *row,
		    const struct map_row *piece, void *buf)
{
	struct wire_object_part part;
	VIEW_VALUE(val);
	int r;

	if (row->kind == MAP_OBJECT) {
		r = view->fetch ? map_locate(view, ino, piece, &part) : -EREMOTE;
		return r < 0 ? r : view->fetch(view->fetcher, &part, buf);
	}
	r = row->kind == MAP_INLINE ? view_get(view, KEY_MAP_BYTES(ino, row->end), &val) : -EIO;
	if (r < 0 || val.len != row->end - row->off)
		return r == -ENOMEM ? r : -EIO;
	memcpy(buf, (const uint8_t *)val.p + (piece->off - row->off), piece->end - piece->off);
	return 0;
}

int map_read(const struct fs_view *view, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	const uint64_t end = off + len;
	bool is_waiting = false;
	uint8_t *bytes = buf;
	uint64_t at = off;
	MAP_ROWS(rows);
	int r = map_list(view, ino, off, end, SIZE_MAX, &rows);

	for (size_t i = 0; !r && i < rows.nr; i++) {
		const struct map_row piece = map_row_clip(rows.v[i], at, end);

		/* Rows overlap only in damaged metadata. */
		if (i && rows.v[i].off < at)
			return -EIO;
		r = map_read_hidden(view, ino, bytes + (at - off), piece.off - at, at);
		if (!r)
			r = read_row(view, ino, &rows.v[i], &piece, bytes + (piece.off - off));
		if (r == -EREMOTE) {
			is_waiting = true;
			r = 0;
		}
		at = piece.end;
	}
	if (r < 0 || is_waiting)
		return r < 0 ? r : -EREMOTE;
	return map_read_hidden(view, ino, bytes + (at - off), end - at, at);
}
