/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/map_edit.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/array.h"
#include "common/bytes.h"
#include "fs/objects/catalog.h"

/* A write into an inline row stores the rest of that row again. */
enum { INLINE_ROW_MAX = 64 << 10 };

void map_edit_release(struct map_edit *e)
{
	key_overlay_release(&e->keys);
}

int map_edit_finish(struct map_edit *e, struct batch *b)
{
	struct catalog_entry entry;
	int r = 0;

	/* A new key before this place only makes the loop see a deleted entry again. */
	for (size_t i = 0; !r && i < e->keys.nr_items; i++) {
		const struct batch_item *it = &e->keys.items[i];

		if (*(const char *)it->key != META_OBJECT || !it->val)
			continue;
		r = catalog_decode(it->val, it->vlen, &entry);
		if (!r && !entry.referenced)
			r = catalog_remove(&e->keys, &entry.object);
	}
	return r < 0 ? r : key_overlay_write(&e->keys, b);
}

int map_last_serial(const struct fs_view *view, uint64_t *ret_serial)
{
	VIEW_VALUE(val);
	int r = view_get(view, KEY_MAP_SERIAL, &val);

	if (r < 0 && r != -ENOENT)
		return r;
	if (!r && val.len != sizeof(*ret_serial))
		return -EBADMSG;
	*ret_serial = r ? 0 : get_le64(val.p);
	return 0;
}

static int next_serial(struct map_edit *e, uint64_t *ret_serial)
{
	uint8_t val[sizeof(*ret_serial)];
	int r = map_last_serial(&e->keys.view, ret_serial);

	if (r < 0)
		return r;
	put_le64(val, ++*ret_serial);
	return key_overlay_set(&e->keys, KEY_MAP_SERIAL, val, sizeof(val));
}

void map_head_encode(const struct map_head *head, uint8_t *val)
{
	put_le64(val, head->bytes);
	put_le64(val + 8, head->end);
	for (size_t i = 0; i < head->nr_cuts; i++) {
		uint8_t *p = val + MAP_HEAD_LEN + i * MAP_CUT_LEN;

		put_le64(p, head->cuts[i].off);
		put_le64(p + 8, head->cuts[i].end);
		put_le64(p + 16, head->cuts[i].serial);
	}
}

static int save_head(struct map_edit *e, uint64_t ino, const struct map_head *head)
{
	const size_t len = MAP_HEAD_LEN + head->nr_cuts * MAP_CUT_LEN;
	_cleanup_free_ uint8_t *val = malloc(len);

	if (!val)
		return -ENOMEM;
	map_head_encode(head, val);
	return key_overlay_set(&e->keys, KEY_MAP(ino), head->bytes || head->nr_cuts ? val : NULL,
			       len);
}

/* ---- rows ---- */

static void adjust(uint64_t *sum, uint64_t len, bool is_added)
{
	*sum = is_added ? *sum + len : *sum - MIN(*sum, len);
}

static int count_row(struct map_edit *e, uint64_t ino, const struct map_row *row, bool is_added)
{
	struct catalog_entry entry;
	MAP_HEAD(head);
	int r = map_head_load(&e->keys.view, ino, &head);

	adjust(&head.bytes, row->end - row->off, is_added);
	head.end = MAX(head.end, row->end);
	if (!r)
		r = save_head(e, ino, &head);
	if (r < 0 || row->kind != MAP_OBJECT)
		return r;
	/* A row whose entry is lost gives EIO, and can still be overwritten. */
	r = catalog_load(&e->keys.view, &row->id, &entry);
	if (r < 0)
		return r == -ENOENT ? 0 : r;
	adjust(&entry.referenced, row->end - row->off, is_added);
	return catalog_save(&e->keys, &entry);
}

void map_row_encode(const struct map_row *row, uint8_t val[MAP_ROW_LEN])
{
	val[0] = (uint8_t)row->kind;
	put_le64(val + 1, row->off);
	put_le64(val + 9, row->serial);
	put_le64(val + 17, row->id.writer);
	put_le64(val + 25, row->id.number);
	put_le32(val + 33, row->object_off);
}

static int add_row(struct map_edit *e, uint64_t ino, const struct map_row *row, const void *bytes)
{
	uint8_t val[MAP_ROW_LEN];
	int r;

	map_row_encode(row, val);
	r = key_overlay_set(&e->keys, KEY_MAP_ROW(ino, row->end), val, sizeof(val));
	if (!r && row->kind == MAP_INLINE)
		r = key_overlay_set(&e->keys, KEY_MAP_BYTES(ino, row->end), bytes,
				    row->end - row->off);
	return r < 0 ? r : count_row(e, ino, row, true);
}

int map_drop_row(struct map_edit *e, uint64_t ino, const struct map_row *row)
{
	int r = key_overlay_set(&e->keys, KEY_MAP_ROW(ino, row->end), NULL, 0);

	if (!r && row->kind == MAP_INLINE)
		r = key_overlay_set(&e->keys, KEY_MAP_BYTES(ino, row->end), NULL, 0);
	return r < 0 ? r : count_row(e, ino, row, false);
}

/* Takes OFF..END out of ROW. */
static int trim_row(struct map_edit *e, uint64_t ino, const struct map_row *row, uint64_t off,
		    uint64_t end)
{
	struct map_row rests[] = { map_row_clip(*row, 0, off),
				   map_row_clip(*row, end, UINT64_MAX) };
	VIEW_VALUE(bytes);
	int r = 0;

	if (row->kind == MAP_INLINE && (row->off < off || row->end > end)) {
		r = view_get(&e->keys.view, KEY_MAP_BYTES(ino, row->end), &bytes);
		if (r < 0 && r != -ENOENT)
			return r;
		if (bytes.len != row->end - row->off)
			rests[0].kind = rests[1].kind = MAP_LOST;
	}
	r = map_drop_row(e, ino, row);
	for (const struct map_row *rest = rests; !r && rest < rests + 2; rest++)
		if (rest->off < rest->end)
			r = add_row(e, ino, rest,
				    rest->kind == MAP_INLINE ?
					    (const uint8_t *)bytes.p + (rest->off - row->off) :
					    NULL);
	return r;
}

/* Takes *OFF..END out of at most MAX rows, and advances *OFF. */
static int trim_rows(struct map_edit *e, uint64_t ino, uint64_t *off, uint64_t end, size_t max)
{
	MAP_ROWS(rows);
	int r = map_list_all(&e->keys.view, ino, *off, end, max, &rows);

	for (size_t i = 0; !r && i < rows.nr; i++)
		r = trim_row(e, ino, &rows.v[i], *off, end);
	*off = rows.until;
	return r;
}

int map_set(struct map_edit *e, uint64_t ino, struct map_row row, const void *bytes)
{
	int r = trim_rows(e, ino, &(uint64_t){ row.off }, row.end, SIZE_MAX);

	if (!r)
		r = next_serial(e, &row.serial);
	if (r < 0 || row.kind != MAP_INLINE)
		return r < 0 ? r : add_row(e, ino, &row, NULL);
	for (uint64_t at = row.off; !r && at < row.end; at += INLINE_ROW_MAX) {
		const struct map_row piece = map_row_clip(row, at, at + INLINE_ROW_MAX);

		r = add_row(e, ino, &piece, (const uint8_t *)bytes + (at - row.off));
	}
	return r;
}

int map_set_part(struct map_edit *e, const struct wire_object_part *part, uint64_t now_s)
{
	const struct map_row row = { .kind = MAP_OBJECT,
				     .off = part->off,
				     .end = part->off + part->len,
				     .id = part->object,
				     .object_off = part->object_off };
	struct catalog_entry entry;
	int r = catalog_load(&e->keys.view, &part->object, &entry);

	if (r == -ENOENT)
		r = catalog_add(&e->keys,
				&(struct catalog_entry){ .object = part->object, .used_s = now_s });
	return r < 0 ? r : map_set(e, part->ino, row, NULL);
}

/* ---- large ranges ---- */

static int save_cuts(struct map_edit *e, uint64_t ino, const struct map_head *head)
{
	int r = save_head(e, ino, head);

	return r < 0 ? r :
		       key_overlay_set(&e->keys, KEY_OF(META_MAP_CUT, ino),
				       head->nr_cuts ? "" : NULL, 0);
}

int map_cut(struct map_edit *e, uint64_t ino, uint64_t off, uint64_t end)
{
	struct map_cut cut = { off, end, 0 };
	size_t nr = 0;
	MAP_HEAD(head);
	int r = trim_rows(e, ino, &cut.off, end, object_sizes()->rows_at_once);

	if (r < 0 || cut.off == end)
		return r;
	r = trim_rows(e, ino, &(uint64_t){ end - 1 }, end, 1);
	if (!r)
		r = next_serial(e, &cut.serial);
	if (!r)
		r = map_head_load(&e->keys.view, ino, &head);
	if (r < 0)
		return r;
	for (size_t i = 0; i < head.nr_cuts; i++)
		if (head.cuts[i].off < off || head.cuts[i].end > end)
			head.cuts[nr++] = head.cuts[i];
	head.nr_cuts = nr;
	r = ARRAY_ADD(head.cuts, head.nr_cuts, cut);
	return r < 0 ? r : save_cuts(e, ino, &head);
}

int map_drop_cut_rows(struct map_edit *e, uint64_t ino)
{
	MAP_HEAD(before);
	MAP_HEAD(head);
	MAP_ROWS(rows);
	int r = map_head_load(&e->keys.view, ino, &before);

	if (!r && before.nr_cuts)
		r = map_list_all(&e->keys.view, ino, before.cuts->off, before.cuts->end,
				 object_sizes()->rows_at_once, &rows);
	for (size_t i = 0; !r && i < rows.nr; i++)
		if (rows.v[i].is_cut)
			r = map_drop_row(e, ino, &rows.v[i]);
	if (!r)
		r = map_head_load(&e->keys.view, ino, &head);
	if (r < 0)
		return r;
	if (head.nr_cuts && rows.until < head.cuts->end)
		head.cuts->off = rows.until;
	else if (head.nr_cuts)
		head.cuts[0] = head.cuts[--head.nr_cuts];
	return save_cuts(e, ino, &head);
}
