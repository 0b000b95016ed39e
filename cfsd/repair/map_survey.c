/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/map_survey.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cfsd/repair/census.h"
#include "common/array.h"
#include "fs/objects/catalog.h"

static const uint8_t kinds[] = { META_MAP, META_MAP_ROW, META_MAP_BYTES, META_MAP_CUT };

void map_survey_release(struct map_survey *sv)
{
	free(sv->head.cuts);
	free(sv->rows);
	*sv = (struct map_survey){ 0 };
}

int map_survey_row_lacks(const struct fs_view *view, uint64_t ino, const struct map_row *row)
{
	struct catalog_entry entry;
	VIEW_VALUE(val);
	int r = 0;

	if (row->kind == MAP_INLINE) {
		r = view_get(view, KEY_MAP_BYTES(ino, row->end), &val);
		if (!r)
			return val.len != row->end - row->off;
	} else if (row->kind == MAP_OBJECT) {
		r = catalog_load(view, &row->id, &entry);
		if (!r)
			return row->end - row->off + row->object_off > entry.object.size;
	}
	return r == -ENOENT || r == -EBADMSG ? 1 : r;
}

/* Returns the number of inline rows that have their bytes. */
static int64_t survey_rows(const struct fs_view *view, struct map_survey *sv)
{
	VIEW_SCAN(s, view, KEY_OF(META_MAP_ROW, sv->ino), VIEW_SAME_NUMBER);
	int64_t nr_inline = 0;
	struct map_row row;

	while (view_next(&s)) {
		int lacks;

		sv->has_keys = true;
		if (map_row_decode(&s.at, &row) < 0) {
			sv->fits_head = false;
			continue;
		}
		if (row.end > sv->head.end ||
		    (sv->nr_rows && row.off < sv->rows[sv->nr_rows - 1].end))
			sv->fits_head = false;
		row.is_cut = map_row_is_cut(&sv->head, &row);
		lacks = map_survey_row_lacks(view, sv->ino, &row);
		sv->lacks_bytes |= lacks && !row.is_cut;
		nr_inline += !lacks && row.kind == MAP_INLINE;
		sv->bytes += row.end - row.off;
		sv->last_serial = MAX(sv->last_serial, row.serial);
		s.err = lacks < 0 ? lacks : ARRAY_ADD(sv->rows, sv->nr_rows, row);
	}
	return s.err < 0 ? s.err : nr_inline;
}

int map_survey_take(const struct fs_view *view, uint64_t ino, struct map_survey *sv)
{
	const int64_t nr_marks = census_count_keys(view, META_MAP_CUT, ino);
	const int64_t nr_byte_keys = census_count_keys(view, META_MAP_BYTES, ino);
	int64_t nr_inline;
	int r;

	if (nr_marks < 0 || nr_byte_keys < 0)
		return (int)MIN(nr_marks, nr_byte_keys);
	map_survey_release(sv);
	r = map_head_load(view, ino, &sv->head);
	if (r < 0 && r != -EBADMSG)
		return r;
	sv->ino = ino;
	sv->has_head = sv->head.bytes || sv->head.nr_cuts;
	sv->has_cut_mark = nr_marks;
	sv->has_keys = r || sv->has_head || nr_marks || nr_byte_keys;
	sv->fits_head = sv->has_head || !sv->has_keys;
	for (size_t i = 0; i < sv->head.nr_cuts; i++)
		sv->last_serial = MAX(sv->last_serial, sv->head.cuts[i].serial);
	nr_inline = survey_rows(view, sv);
	sv->fits_head &= sv->bytes == sv->head.bytes;
	sv->has_stray_keys = nr_inline != nr_byte_keys || sv->has_cut_mark != !!sv->head.nr_cuts;
	return (int)MIN(nr_inline, 0);
}

int map_survey_delete_keys(const struct fs_view *view, uint64_t ino, struct batch *b)
{
	int r = 0;

	for (size_t i = 0; !r && i < sizeof(kinds); i++)
		r = view_delete_all(view, KEY_OF(kinds[i], ino), b);
	return r;
}

int map_survey_next(const struct fs_view *view, uint64_t *ino)
{
	uint64_t next = UINT64_MAX;

	for (size_t i = 0; i < sizeof(kinds); i++) {
		VIEW_SCAN(s, view, KEY_OF(kinds[i], *ino + 1), VIEW_SAME_KIND);

		if (view_next(&s) && s.number > *ino)
			next = MIN(next, s.number);
		if (s.err < 0)
			return s.err;
	}
	*ino = next;
	return next != UINT64_MAX;
}

int map_survey_finds_any(const struct fs_view *view)
{
	static const uint8_t catalog[] = { META_OBJECT, META_GARBAGE, META_PLACE };
	VIEW_VALUE(val);
	int r = view_get(view, KEY_MAP_SERIAL, &val);

	if (r != -ENOENT)
		return r < 0 ? r : 1;
	r = map_survey_next(view, &(uint64_t){ 0 });
	for (size_t i = 0; !r && i < sizeof(catalog); i++) {
		VIEW_SCAN(s, view, KEY_KIND(catalog[i]), VIEW_SAME_KIND);

		r = view_next(&s) ? 1 : s.err;
	}
	return r;
}

int map_survey_find_file(const struct fs_view *view, uint64_t ino, struct inode *ret_inode)
{
	int r = inode_load_stored(view, ino, ret_inode);

	if (!r && S_ISREG(ret_inode->mode) && ret_inode->layout != INODE_INLINE)
		return 1;
	*ret_inode = (struct inode){ .ino = ino };
	return r == -ESTALE || r == -EBADMSG ? 0 : r;
}
