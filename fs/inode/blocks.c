/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/inode/blocks.h"

#include <errno.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "fs/kv/store_keys.h"

/* From block `first` up to `end`, not included. */
struct range {
	uint64_t first, end;
};

static uint64_t length(struct range r)
{
	return r.first < r.end ? r.end - r.first : 0;
}

static struct range common(struct range a, struct range b)
{
	return (struct range){ MAX(a.first, b.first), MIN(a.end, b.end) };
}

/* ---- keys ---- */

bool blocks_hole_decode(const void *key, size_t klen, const void *val, size_t vlen, uint64_t *ret_ino, uint64_t *ret_first,
			uint64_t *ret_end)
{
	if (klen != 17 || vlen != 8 || !meta_key_number(key, klen, META_HOLE, ret_ino))
		return false;
	*ret_first = get_le64(val);
	*ret_end = get_be64((const uint8_t *)key + 9);
	return true;
}

static void put(struct txn *txn, struct inode *in, struct range hole)
{
	uint8_t val[8];

	if (!length(hole))
		return;
	in->nr_holes++;
	put_le64(val, hole.first);
	batch_put_key(&txn->meta, KEY_HOLE(in->ino, hole.end), val, sizeof(val));
}

static void del(struct txn *txn, struct inode *in, struct range hole)
{
	in->nr_holes--;
	batch_del_key(&txn->meta, KEY_HOLE(in->ino, hole.end));
}

static bool at_hole(struct view_scan *s, struct range *ret_hole)
{
	return blocks_hole_decode(s->at.key, s->at.klen, s->at.val, s->at.vlen, &s->number, &ret_hole->first, &ret_hole->end);
}

/* The first hole that ends at FROM or behind it. 1, 0: there is none, -errno. */
static int hole_from(const struct fs_view *view, const struct inode *in, uint64_t from, struct range *ret_hole)
{
	if (!in->nr_holes)
		return 0;
	VIEW_SCAN(s, view, KEY_HOLE(in->ino, from), VIEW_SAME_NUMBER);

	if (view_next(&s))
		return at_hole(&s, ret_hole);
	return s.err < 0 ? s.err : 0;
}

/* ---- changes ---- */

/* Takes what is in RANGE out of HOLE. What is left of it can be two: if that is one too many, the shorter one is written, too. */
static void fill_one(struct txn *txn, struct inode *in, struct range hole, struct range range)
{
	struct range left = { hole.first, MIN(hole.end, range.first) }, right = { MAX(hole.first, range.end), hole.end };

	if (length(left) && length(right) && in->nr_holes >= BLOCKS_HOLES_MAX) {
		if (length(left) < length(right))
			left.end = left.first;
		else
			right.first = right.end;
	}
	in->blocks += length(hole) - length(left) - length(right);
	del(txn, in, hole);
	put(txn, in, left);
	put(txn, in, right);
}

/* No holes in RANGE. */
static int fill(const struct fs_view *view, struct inode *in, struct range range, struct txn *txn)
{
	if (!in->nr_holes || !length(range))
		return 0;
	VIEW_SCAN(s, view, KEY_HOLE(in->ino, range.first + 1), VIEW_SAME_NUMBER);
	struct range hole = { 0 };

	/* One more step would pass all the old values of the last hole's key. */
	while (hole.end < range.end && view_next(&s) && at_hole(&s, &hole) && hole.first < range.end)
		fill_one(txn, in, hole, range);
	return s.err;
}

/* RANGE, which counts as written now, is a hole, one with those that it touches. */
static int dig(const struct fs_view *view, struct inode *in, struct range range, struct txn *txn)
{
	struct range all = range, hole = { 0 };

	in->blocks -= length(range);
	if (in->nr_holes && length(range)) {
		VIEW_SCAN(s, view, KEY_HOLE(in->ino, range.first), VIEW_SAME_NUMBER);

		while (hole.end <= range.end && view_next(&s) && at_hole(&s, &hole) && hole.first <= range.end) {
			in->blocks += length(common(hole, range)); /* These did not count before. */
			all = (struct range){ MIN(all.first, hole.first), MAX(all.end, hole.end) };
			del(txn, in, hole);
		}
		if (s.err)
			return s.err;
	}
	put(txn, in, all);
	return 0;
}

/* The file gets longer, by what it has reserved and then a hole. When it has too many, the first one makes place: that one can be found. */
static int extend(const struct fs_view *view, struct inode *in, uint64_t end, struct txn *txn)
{
	struct range range = { MAX(blocks_of(in->size), MIN(in->reserved_end, end)), end }, first, last;
	int r = in->nr_holes >= BLOCKS_HOLES_MAX && length(range) ? hole_from(view, in, range.first, &last) : 1;

	if (!r) {
		r = hole_from(view, in, 0, &first);
		if (r > 0)
			fill_one(txn, in, first, first);
	}
	in->blocks += end - blocks_of(in->size);
	return r < 0 ? r : dig(view, in, range, txn);
}

int blocks_fill(const struct fs_view *view, struct inode *in, uint64_t off, uint64_t len, struct txn *txn)
{
	struct range range = { off / BLOCK_SIZE, blocks_of(off + len) };
	uint64_t size = blocks_of(in->size);

	if (range.end > size)
		in->blocks += range.end - MAX(range.first, size);
	return range.first > size ? extend(view, in, range.first, txn) :
				    fill(view, in, (struct range){ range.first, MIN(range.end, size) }, txn);
}

int blocks_resize(const struct fs_view *view, struct inode *in, uint64_t size, struct txn *txn)
{
	struct range cut = { blocks_of(size), blocks_of(in->size) };
	int r;

	if (cut.first > cut.end)
		return extend(view, in, cut.first, txn);
	r = fill(view, in, cut, txn);
	in->blocks -= length(cut);
	return r;
}

int blocks_punch(const struct fs_view *view, struct inode *in, uint64_t off, uint64_t len, struct txn *txn)
{
	struct range range = { blocks_of(off), MIN((off + len) / BLOCK_SIZE, blocks_of(in->size)) }, near;
	int r = 1;

	if (in->nr_holes >= BLOCKS_HOLES_MAX) {
		r = hole_from(view, in, range.first, &near);
		r = r > 0 && near.first > range.end ? 0 : r;
	}
	return r <= 0 ? r : dig(view, in, range, txn);
}

int blocks_forget_holes(const struct fs_view *view, struct inode *in, struct txn *txn)
{
	return fill(view, in, (struct range){ 0, blocks_of(in->size) }, txn);
}

void blocks_note_hole(struct inode *in, uint64_t first, uint64_t end, struct txn *txn)
{
	struct range hole = { first, end };

	if (in->nr_holes >= BLOCKS_HOLES_MAX)
		return;
	in->blocks -= length(hole);
	put(txn, in, hole);
}

int blocks_seek(const struct fs_view *view, const struct inode *in, uint64_t off, bool hole, uint64_t *ret_off)
{
	uint64_t block = off / BLOCK_SIZE, found;
	struct range next;
	int r = hole_from(view, in, block + 1, &next);

	if (r < 0)
		return r;
	if (!r)
		next.first = next.end = blocks_of(in->size); /* the end counts as one */
	if (hole)
		found = next.first > block ? next.first * BLOCK_SIZE : off;
	else
		found = next.first > block ? off : next.end * BLOCK_SIZE;
	if (!hole && found >= in->size)
		return -ENXIO;
	*ret_off = MIN(found, in->size);
	return 0;
}

/* ---- after a repair ---- */

/* Do the E keys say what the inode says? 1, 0 or -errno. */
static int holes_fit(const struct fs_view *view, const struct inode *in, uint64_t all)
{
	VIEW_SCAN(s, view, KEY_HOLE(in->ino, 0), VIEW_SAME_NUMBER);
	struct range hole = { 0 };
	uint64_t nr = 0, empty = 0;

	for (; view_next(&s); nr++) {
		if (!at_hole(&s, &hole))
			return 0;
		empty += length(hole);
	}
	return s.err ? s.err : nr == in->nr_holes && hole.end <= all && in->blocks == all - empty;
}

static int repair_inode(const struct fs_view *view, struct inode *in, struct txn *txn)
{
	uint64_t all = S_ISREG(in->mode) ? blocks_of(in->size) : 0;
	int r = holes_fit(view, in, all);

	if (r)
		return r < 0 ? r : 0;
	in->nr_holes = 0;
	in->blocks = all;
	in->flags &= ~(uint32_t)INODE_COUNTED;
	inode_save(txn, in);
	store_keys_put_count(&txn->meta, &(struct store_count){ .next = INODE_ROOT });
	return view_delete_all(view, KEY_OF(META_HOLE, in->ino), &txn->meta);
}

int blocks_repair(const struct fs_view *view, struct txn *txn)
{
	VIEW_SCAN(inodes, view, KEY_INODE(0), VIEW_SAME_KIND);
	VIEW_SCAN(holes, view, KEY_HOLE(0, 0), VIEW_SAME_KIND);
	struct inode in;

	while (view_next(&inodes))
		if (!inode_decode(inodes.number, inodes.at.val, inodes.at.vlen, &in))
			inodes.err = repair_inode(view, &in, txn);
	/* The holes of an inode that is lost or torn go with it. */
	while (view_next(&holes)) {
		int r = inode_load(view, holes.number, &in);

		if (r == -ESTALE || r == -EBADMSG)
			batch_del(&txn->meta, holes.at.key, holes.at.klen);
		else if (r != -EPROTONOSUPPORT)
			holes.err = r;
	}
	return inodes.err ? inodes.err : holes.err;
}
