/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/read_parts.h"

#include <errno.h>
#include <sys/param.h>

#include "fs/inode/blocks.h"
#include "fs/objects/map.h"
#include "fs/objects/patches.h"
#include "wire/fileop.h"

enum { PARTS_MAX = 256, AHEAD_BYTES = 64 << 20, PATCH_BYTES = 256 << 10 };

struct listing {
	const struct fs_view *view;
	struct wire_writer *patches;
	const struct inode *in;
	struct wire_writer parts;
	uint64_t at; /* Everything before this offset has been looked at. */
	uint64_t covered; /* Parts and patches have all bytes before this one. */
	uint64_t patch_bytes; /* that may still be added */
};

static void advance(struct listing *l, uint64_t end, bool is_listed)
{
	if (is_listed && l->covered == l->at)
		l->covered = end;
	l->at = end;
}

/* Behind the read itself, bytes that cannot be read are left to the read that wants them. */
static int add_patch(struct listing *l, uint64_t end)
{
	struct wire_writer *list = l->patches;
	const size_t old_len = list->len;
	uint8_t *bytes;
	int r;

	if (end <= l->at)
		return 0;
	/* The first block may be inline, and not in the backing file. */
	if (end - l->at > l->patch_bytes || l->covered != l->at ||
	    (l->at < BLOCK_SIZE && l->in->layout != INODE_FILE)) {
		advance(l, end, false);
		return 0;
	}
	bytes = patches_add(list, l->at, (uint32_t)(end - l->at));
	r = bytes ? map_read(l->view, l->in->ino, bytes, end - l->at, l->at) : -ENOMEM;
	if (r < 0)
		list->len = old_len;
	l->patch_bytes -= end - l->at;
	advance(l, end, !r);
	return r == -EIO ? 0 : r;
}

static int add_part(struct listing *l, const struct map_row *row)
{
	struct wire_object_part part;
	const bool is_on_volume = !map_locate(l->view, l->in->ino, row, &part) &&
				  !(part.object.place & PLACE_TIER);

	advance(l, row->end, is_on_volume);
	return is_on_volume ? wire_put_object_part(&l->parts, &part) : 0;
}

/* END is that of the read. */
static int add_rows(struct listing *l, const struct map_rows *rows, uint64_t end)
{
	int r = 0;

	for (size_t i = 0; !r && i < rows->nr && (l->covered >= end || l->covered == l->at); i++) {
		if (rows->v[i].kind != MAP_OBJECT)
			continue;
		if (!l->parts.len && rows->v[i].off >= end)
			return 0;
		r = add_patch(l, MIN(rows->v[i].off, l->in->size)) ?: add_part(l, &rows->v[i]);
	}
	return r || !l->parts.len ? r : add_patch(l, MIN(end, rows->until));
}

int read_parts_list(const struct fs_view *view, struct wire_writer *scratch, const struct inode *in,
		    const struct msg_read_req *req, size_t len, struct msg_read_rep *rep)
{
	const uint64_t end = req->off + len;
	struct listing l = { view,
			     scratch,
			     in,
			     .at = req->off,
			     .covered = req->off,
			     .patch_bytes = req->flags & READ_PATCHES ? PATCH_BYTES : 0 };
	MAP_ROWS(rows);
	size_t patches_len;
	int r;

	if (!(req->flags & READ_PARTS) || !map_overlaps(view, in->ino, req->off, end))
		return 0;
	r = map_list(view, in->ino, req->off, req->flags & READ_AHEAD ? end + AHEAD_BYTES : end,
		     PARTS_MAX, &rows);
	r = r ?: add_rows(&l, &rows, end);
	patches_len = scratch->len;
	if (!r && l.parts.len && l.covered >= end)
		r = wire_put_bytes(scratch, l.parts.buf, l.parts.len) ?: 1;
	if (r > 0)
		*rep = (struct msg_read_rep){
			.data = { scratch->buf, (uint32_t)patches_len },
			.parts = { scratch->buf + patches_len, (uint32_t)l.parts.len },
			.size = in->size,
			.change = in->change,
			.ctime = in->ctime,
		};
	else
		scratch->len = 0;
	wire_writer_release(&l.parts);
	return r;
}
