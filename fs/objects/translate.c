/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/translate.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fs/objects/map_edit.h"
#include "fs/objects/reserved.h"

/*
 * If a write just removed a row, a power loss could keep that removal and lose the write, and
 * synced bytes would turn into zeros. So the new bytes go into the same batch, as an inline row.
 */
static int translate_write(struct map_edit *e, const struct extent *x)
{
	MAP_ROWS(rows);
	int r = map_list(&e->keys.view, x->ino, x->off, x->off + x->len, SIZE_MAX, &rows);

	for (size_t i = 0; !r && i < rows.nr; i++) {
		struct map_row row = { .kind = MAP_INLINE, .off = rows.v[i].off };

		while (i + 1 < rows.nr && rows.v[i + 1].off == rows.v[i].end)
			i++;
		row.end = rows.v[i].end;
		row = map_row_clip(row, x->off, x->off + x->len);
		r = map_set(e, x->ino, row, (const uint8_t *)x->bytes + (row.off - x->off));
	}
	return r;
}

/* ROW is a range of the copy's source. */
static int copy_row(struct map_edit *e, const struct extent *x, struct map_row row)
{
	_cleanup_free_ void *bytes = NULL;
	int r = 0;

	if (row.off == row.end)
		return 0;
	if (row.kind == MAP_INLINE) {
		bytes = malloc(row.end - row.off);
		r = bytes ? map_read(&e->keys.view, x->from, bytes, row.end - row.off, row.off) :
			    -ENOMEM;
	}
	row.off += x->off - x->from_off;
	row.end += x->off - x->from_off;
	return r < 0 ? r : map_set(e, x->ino, row, bytes);
}

/* The target shares the source's objects, and gets all other bytes as inline rows. */
static int translate_copy(struct map_edit *e, const struct extent *x)
{
	struct map_row gap = { .kind = MAP_INLINE, .off = x->from_off };
	const uint64_t end = x->from_off + x->len;
	MAP_ROWS(rows);
	int r = map_list(&e->keys.view, x->from, x->from_off, end, SIZE_MAX, &rows);

	for (size_t i = 0; !r && i < rows.nr; i++) {
		const struct map_row row = map_row_clip(rows.v[i], gap.off, end);

		if (row.kind == MAP_INLINE)
			continue;
		gap.end = row.off;
		r = copy_row(e, x, gap);
		if (!r)
			r = copy_row(e, x, row);
		gap.off = row.end;
	}
	gap.end = end;
	return r < 0 ? r : copy_row(e, x, gap);
}

/* Returns how many of the extent's LEN encoded bytes stay, or -errno. */
static ssize_t translate_extent(struct map_edit *e, const struct extent *x, uint8_t *encoded,
				size_t len)
{
	const struct fs_view *view = &e->keys.view;
	int r = 0;

	switch (x->kind) {
	case EXTENT_WRITE:
	case EXTENT_APPEND:
		r = translate_write(e, x);
		break;
	case EXTENT_TRUNCATE:
	case EXTENT_REMOVE:
		r = map_cut(e, x->ino, x->off, UINT64_MAX);
		break;
	case EXTENT_PUNCH:
		r = map_cut(e, x->ino, x->off, x->off + x->len);
		break;
	case EXTENT_RESERVE:
		/* It would free the bytes under a row at once, before that row is durable. */
		if (map_overlaps(view, x->ino, x->off, x->off + x->len)) {
			const struct meta_key listed = reserved_key(x->ino);

			r = key_overlay_set(&e->keys, &listed, "", 0);
			len = 0;
		}
		break;
	case EXTENT_COPY:
		if (!map_overlaps(view, x->from, x->from_off, x->from_off + x->len) &&
		    !map_overlaps(view, x->ino, x->off, x->off + x->len))
			break;
		r = translate_copy(e, x);
		encoded[0] = EXTENT_PUNCH;
		len = EXTENT_HEADER;
		break;
	}
	return r < 0 ? r : (ssize_t)len;
}

static int translate_extents(struct map_edit *e, struct wire_writer *extents)
{
	struct extent x;
	size_t kept = 0;
	int r;

	for (size_t at = 0, next = 0; (r = extent_next(extents->buf, extents->len, &next, &x)) > 0;
	     at = next) {
		const ssize_t len = translate_extent(e, &x, extents->buf + at, next - at);

		if (len < 0)
			return (int)len;
		if (kept != at)
			memmove(extents->buf + kept, extents->buf + at, (size_t)len);
		kept += (size_t)len;
	}
	extents->len = kept;
	return r;
}

int map_translate(const struct fs_view *view, uint64_t now_s, struct txn *txn)
{
	struct wire_blob parts = wire_blob_of(&txn->parts);
	struct wire_object_part part;
	MAP_EDIT(e, view);
	int r = translate_extents(&e, &txn->extents);

	while (!r && (r = object_parts_next(&parts, &part)) > 0)
		r = map_set_part(&e, &part, now_s);
	return r < 0 ? r : map_edit_finish(&e, &txn->meta);
}
