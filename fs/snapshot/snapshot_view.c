/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/snapshot_view.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "fs/objects/map.h"

static int get(void *keys, const struct meta_key *k, void **ret_val, size_t *ret_vlen)
{
	const struct snapshot_view *sv = keys;
	struct view_value val = { 0 };
	int r = version_get(&sv->all, sv->snapshot, k, &val);

	*ret_val = val.p;
	*ret_vlen = val.len;
	return r;
}

/* ---- scans: the live keys, merged with the versions ---- */

struct merge {
	uint32_t id;
	struct view_scan live;
	struct prefix_scan old;
	bool has_live, has_old; /* each scan stands at a key */
	bool steps_live, steps_old; /* that key has been used */
	struct meta_key from, old_key;
};

/* To the first version with the snapshot's or a later tag, of the next key that has one. */
static void step_old(struct merge *m)
{
	struct meta_key key;
	uint32_t tag;

	while ((m->has_old = prefix_next(&m->old))) {
		if (!version_parse(&m->old.scan.at, &key, &tag)) {
			m->old.scan.err = -EBADMSG;
		} else if (tag >= m->id &&
			   meta_key_compare(key.b, key.len, m->from.b, m->from.len) >= 0) {
			m->from = m->old_key = key;
			meta_key_behind(&m->from);
			return;
		}
	}
}

static int iter_new(void *keys, const struct meta_key *from, struct meta_iter **ret_it)
{
	const struct snapshot_view *sv = keys;
	const struct meta_key head = meta_key_copy(from->b, VIEW_SAME_NUMBER),
			      old_from = version_prefix(from);
	struct merge *m = malloc(sizeof(*m));

	if (!m)
		return -ENOMEM;
	*m = (struct merge){
		.id = sv->snapshot->id,
		.live = view_scan_begin(sv->all.live, from, VIEW_SAME_NUMBER),
		.old = { view_scan_begin(sv->all.live, &old_from, VIEW_TO_END),
			 version_prefix(&head) },
		.steps_live = true,
		.steps_old = true,
		.from = *from,
	};
	*ret_it = (struct meta_iter *)m;
	return 0;
}

static int next_item(struct merge *m, struct batch_item *ret_item)
{
	const struct batch_item *live = &m->live.at, *old = &m->old.scan.at;

	for (;;) {
		int order;

		if (m->steps_live)
			m->has_live = view_next(&m->live);
		if (m->steps_old)
			step_old(m);
		m->steps_live = m->steps_old = false;
		if (m->live.err || m->old.scan.err)
			return m->live.err ? m->live.err : m->old.scan.err;
		if (!m->has_live && !m->has_old)
			return 0;
		if (m->has_live && m->has_old)
			order = meta_key_compare(live->key, live->klen, m->old_key.b,
						 m->old_key.len);
		else
			order = m->has_live ? -1 : 1;
		m->steps_live = order <= 0;
		m->steps_old = order >= 0;
		if (order < 0) {
			*ret_item = *live;
			return 1;
		}
		if (*(const uint8_t *)old->val == VERSION_PRESENT) {
			*ret_item = (struct batch_item){ m->old_key.b,
							 (const uint8_t *)old->val + 1,
							 m->old_key.len, old->vlen - 1 };
			return 1;
		}
	}
}

static int iter_next(struct meta_iter *it, const void **ret_key, size_t *ret_klen,
		     const void **ret_val, size_t *ret_vlen)
{
	struct batch_item item = { 0 };
	int r = next_item((struct merge *)it, &item);

	*ret_key = item.key;
	*ret_klen = item.klen;
	*ret_val = item.val;
	*ret_vlen = item.vlen;
	return r;
}

static void iter_free(struct meta_iter *it)
{
	struct merge *m = (struct merge *)it;

	view_scan_end(&m->live);
	prefix_scan_end(&m->old);
	free(m);
}

/* ---- contents ---- */

int snapshot_data_bits(const struct fs_view *view, const struct inode *in, uint32_t index,
		       uint64_t *ret_bits)
{
	uint64_t start = (uint64_t)index * ROW_BLOCKS, first, end, ino;

	*ret_bits = snapshot_has_blocks(in) ?
			    row_bits(index, in->layout == INODE_HEAD, blocks_of(in->size)) :
			    0;
	if (!*ret_bits || !in->nr_holes)
		return 0;

	VIEW_SCAN(s, view, KEY_HOLE(in->ino, start + 1), VIEW_SAME_NUMBER);

	while (view_next(&s)) {
		if (!blocks_hole_decode(s.at.key, s.at.klen, s.at.val, s.at.vlen, &ino, &first,
					&end))
			return -EBADMSG;
		*ret_bits &= ~row_bits(index, first, end);
		if (end >= start + ROW_BLOCKS)
			break;
	}
	return s.err;
}

/* How many of BITS from AT on are set. */
static unsigned ones_from(uint64_t bits, unsigned at)
{
	unsigned nr = 0;

	while (at + nr < ROW_BLOCKS && bits >> (at + nr) & 1)
		nr++;
	return nr;
}

struct resolved_row {
	uint64_t ino, data; /* the bits of the blocks that are no holes */
	struct block_row blocks;
};

/* The row that has byte OFF. A later write may have filled a hole, and has saved nothing. */
static int resolve(const struct snapshot_view *sv, const struct inode *in, uint64_t off,
		   struct resolved_row *ret_row)
{
	const uint32_t index = (uint32_t)(off / BLOCK_SIZE / ROW_BLOCKS);
	const struct meta_key key = row_key(in->ino, index);
	int r = snapshot_data_bits(&sv->view, in, index, &ret_row->data) ?:
			row_resolve(&sv->all, &key, sv->snapshot->id, &ret_row->blocks);

	ret_row->ino = in->ino;
	if (!r)
		ret_row->blocks.saved &= ret_row->data;
	return r;
}

static struct snapshot_run run_at(const struct resolved_row *row, uint64_t off, uint64_t len)
{
	const unsigned at = off / BLOCK_SIZE % ROW_BLOCKS, saved = row_run(&row->blocks, at),
		       unchanged = ones_from(row->data & ~row->blocks.saved, at),
		       nr = saved + unchanged + ones_from(~row->data, at);
	const uint64_t skip = off % BLOCK_SIZE;
	struct shadow_place place;

	len = MIN(len, (uint64_t)MAX(nr, 1) * BLOCK_SIZE - skip);
	if (!saved)
		return (struct snapshot_run){ unchanged ? RUN_STORED : RUN_ZEROS, row->ino, off,
					      len };
	place = row->blocks.places[at];
	return (struct snapshot_run){ place.shadow ? RUN_STORED : RUN_LOST, place.shadow,
				      (uint64_t)place.block * BLOCK_SIZE + skip, len };
}

int snapshot_locate(const struct snapshot_view *sv, const struct inode *in, uint64_t off,
		    uint64_t len, struct snapshot_run *ret_run)
{
	struct resolved_row row;
	int r = resolve(sv, in, off, &row);

	if (!r)
		*ret_run = run_at(&row, off, len);
	return r;
}

/* The range lies within one row. */
static int read_row(const struct snapshot_view *sv, const struct inode *in, uint8_t *buf,
		    size_t len, uint64_t off)
{
	struct resolved_row row;
	int r = resolve(sv, in, off, &row);

	for (struct snapshot_run run; !r && len; buf += run.len, off += run.len, len -= run.len) {
		run = run_at(&row, off, len);
		if (run.kind == RUN_ZEROS)
			memset(buf, 0, run.len);
		else
			r = run.kind == RUN_LOST ?
				    -EIO :
				    map_read(sv->all.live, run.ino, buf, run.len, run.off);
	}
	return r;
}

static ssize_t read_file(void *files, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	enum { ROW_BYTES = ROW_BLOCKS * BLOCK_SIZE };
	const struct snapshot_view *sv = files;
	struct inode in;
	int r = inode_load(&sv->view, ino, &in);

	for (size_t done = 0, n; !r && done < len; done += n) {
		n = MIN(len - done, ROW_BYTES - (off + done) % ROW_BYTES);
		r = read_row(sv, &in, (uint8_t *)buf + done, n, off + done);
	}
	return r < 0 ? r : (ssize_t)len;
}

void snapshot_view_init(struct snapshot_view *sv, struct snapshots all, const struct snapshot *s)
{
	*sv = (struct snapshot_view){
		.view = { .keys = sv,
			  .get = get,
			  .iter_new = iter_new,
			  .iter_next = iter_next,
			  .iter_free = iter_free,
			  .files = sv,
			  .read = read_file },
		.all = all,
		.snapshot = s,
	};
}
