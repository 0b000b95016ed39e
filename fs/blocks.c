/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/blocks.h"

#include <errno.h>
#include <stdlib.h>
#include <uthash.h>

#include "common/bytes.h"
#include "fs/meta_key.h"
#include "fs/store_keys.h"

/* From block `first` up to `end`, not included. */
struct range {
	uint64_t first, end;
};

static uint64_t min(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t max(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t length(struct range r)
{
	return r.first < r.end ? r.end - r.first : 0;
}

static struct range common(struct range a, struct range b)
{
	return (struct range){ max(a.first, b.first), min(a.end, b.end) };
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

static int put(struct txn *txn, struct inode *in, struct range hole)
{
	struct meta_key k;
	uint8_t val[8];

	if (!length(hole))
		return 0;
	in->nr_holes++;
	put_le64(val, hole.first);
	meta_key_hole(&k, in->ino, hole.end);
	return batch_put(&txn->meta, k.b, k.len, val, sizeof(val));
}

static int del(struct txn *txn, struct inode *in, struct range hole)
{
	struct meta_key k;

	in->nr_holes--;
	meta_key_hole(&k, in->ino, hole.end);
	return batch_del(&txn->meta, k.b, k.len);
}

/* The holes that end at FROM or behind it. */
static int holes_open(struct store *s, const struct inode *in, uint64_t from, struct meta_iter **ret_it)
{
	struct meta *m = store_meta(s);
	struct meta_key k;

	meta_key_hole(&k, in->ino, from);
	return m->ops->iter_new(m, k.b, k.len, ret_it);
}

/* 1, 0: no more, -errno. */
static int holes_next(struct store *s, const struct inode *in, struct meta_iter *it, struct range *ret_hole)
{
	const void *key, *val;
	size_t klen, vlen;
	uint64_t ino;
	int r = store_meta(s)->ops->iter_next(it, &key, &klen, &val, &vlen);

	if (r <= 0)
		return r;
	return blocks_hole_decode(key, klen, val, vlen, &ino, &ret_hole->first, &ret_hole->end) && ino == in->ino;
}

/* The first hole that ends at FROM or behind it. 0: there is none. */
static int hole_from(struct store *s, const struct inode *in, uint64_t from, struct range *ret_hole)
{
	struct meta_iter *it;
	int r = in->nr_holes ? holes_open(s, in, from, &it) : 0;

	if (r < 0 || !in->nr_holes)
		return r;
	r = holes_next(s, in, it, ret_hole);
	store_meta(s)->ops->iter_free(it);
	return r;
}

/* ---- changes ---- */

/* Takes what is in RANGE out of HOLE. What is left of it can be two: if that is one too many, the shorter one is written, too. */
static int fill_one(struct txn *txn, struct inode *in, struct range hole, struct range range)
{
	struct range left = { hole.first, min(hole.end, range.first) }, right = { max(hole.first, range.end), hole.end };
	int r;

	if (length(left) && length(right) && in->nr_holes >= BLOCKS_HOLES_MAX) {
		if (length(left) < length(right))
			left.end = left.first;
		else
			right.first = right.end;
	}
	in->blocks += length(hole) - length(left) - length(right);
	r = del(txn, in, hole);
	if (!r)
		r = put(txn, in, left);
	return r < 0 ? r : put(txn, in, right);
}

/* No holes in RANGE. */
static int fill(struct store *s, struct inode *in, struct range range, struct txn *txn)
{
	struct meta_iter *it;
	struct range hole;
	int r;

	if (!in->nr_holes || !length(range))
		return 0;
	r = holes_open(s, in, range.first + 1, &it);
	if (r < 0)
		return r;
	while ((r = holes_next(s, in, it, &hole)) > 0 && hole.first < range.end) {
		r = fill_one(txn, in, hole, range);
		if (r < 0)
			break;
	}
	store_meta(s)->ops->iter_free(it);
	return r < 0 ? r : 0;
}

/* RANGE, which counts as written now, is a hole, one with those that it touches. */
static int dig(struct store *s, struct inode *in, struct range range, struct txn *txn)
{
	struct range all = range, hole;
	struct meta_iter *it;
	int r;

	if (!length(range))
		return 0;
	in->blocks -= length(range);
	if (!in->nr_holes)
		return put(txn, in, range);
	r = holes_open(s, in, range.first, &it);
	if (r < 0)
		return r;
	while ((r = holes_next(s, in, it, &hole)) > 0 && hole.first <= range.end) {
		in->blocks += length(common(hole, range)); /* were none before */
		all = (struct range){ min(all.first, hole.first), max(all.end, hole.end) };
		r = del(txn, in, hole);
		if (r < 0)
			break;
	}
	store_meta(s)->ops->iter_free(it);
	return r < 0 ? r : put(txn, in, all);
}

/* The file gets longer, by a hole. When it has too many, the first one makes place: that one can be found. */
static int extend(struct store *s, struct inode *in, uint64_t end, struct txn *txn)
{
	struct range range = { blocks_of(in->size), end }, first, last;
	int r = in->nr_holes >= BLOCKS_HOLES_MAX && length(range) ? hole_from(s, in, range.first, &last) : 1;

	if (!r) {
		r = hole_from(s, in, 0, &first);
		if (r > 0)
			r = fill_one(txn, in, first, first);
	}
	in->blocks += length(range);
	return r < 0 ? r : dig(s, in, range, txn);
}

int blocks_fill(struct store *s, struct inode *in, uint64_t off, uint64_t len, struct txn *txn)
{
	struct range range = { off / BLOCK_SIZE, blocks_of(off + len) };
	uint64_t size = blocks_of(in->size);

	if (range.end > size)
		in->blocks += range.end - max(range.first, size);
	return range.first > size ? extend(s, in, range.first, txn) :
				    fill(s, in, (struct range){ range.first, min(range.end, size) }, txn);
}

int blocks_resize(struct store *s, struct inode *in, uint64_t size, struct txn *txn)
{
	struct range cut = { blocks_of(size), blocks_of(in->size) };
	int r;

	if (cut.first > cut.end)
		return extend(s, in, cut.first, txn);
	r = fill(s, in, cut, txn);
	in->blocks -= length(cut);
	return r;
}

int blocks_punch(struct store *s, struct inode *in, uint64_t off, uint64_t len, struct txn *txn)
{
	struct range range = { blocks_of(off), min((off + len) / BLOCK_SIZE, blocks_of(in->size)) }, near;
	int r = 1;

	if (in->nr_holes >= BLOCKS_HOLES_MAX) {
		r = hole_from(s, in, range.first, &near);
		r = r > 0 && near.first > range.end ? 0 : r;
	}
	return r <= 0 ? r : dig(s, in, range, txn);
}

int blocks_forget_holes(struct store *s, struct inode *in, struct txn *txn)
{
	return fill(s, in, (struct range){ 0, blocks_of(in->size) }, txn);
}

int blocks_note_hole(struct inode *in, uint64_t first, uint64_t end, struct txn *txn)
{
	struct range hole = { first, end };

	if (in->nr_holes >= BLOCKS_HOLES_MAX)
		return 0;
	in->blocks -= length(hole);
	return put(txn, in, hole);
}

int blocks_seek(struct store *s, const struct inode *in, uint64_t off, bool hole, uint64_t *ret_off)
{
	uint64_t block = off / BLOCK_SIZE, found;
	struct range next;
	int r = hole_from(s, in, block + 1, &next);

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
	*ret_off = min(found, in->size);
	return 0;
}

/* ---- after a repair ---- */

/* What the E keys say of a file. */
struct sum {
	uint64_t ino, empty, end;
	uint32_t nr;
	bool fits; /* the inode, which says the same */
	UT_hash_handle hh;
};

/* One key after another: sums up holes, then looks at inodes. */
struct repair {
	struct sum *sums;
	struct txn txn;
};

static int add_hole(struct repair *rp, uint64_t ino, struct range hole)
{
	struct sum *s;

	HASH_FIND(hh, rp->sums, &ino, sizeof(ino), s);
	if (!s) {
		s = calloc(1, sizeof(*s));
		if (!s)
			return -ENOMEM;
		s->ino = ino;
		HASH_ADD(hh, rp->sums, ino, sizeof(s->ino), s);
	}
	s->nr++;
	s->empty += length(hole);
	s->end = hole.end;
	return 0;
}

static int check_inode(struct repair *rp, struct inode *in)
{
	uint64_t all = S_ISREG(in->mode) ? blocks_of(in->size) : 0;
	struct sum none = { 0 }, *s;

	HASH_FIND(hh, rp->sums, &in->ino, sizeof(in->ino), s);
	s = s ? s : &none;
	s->fits = s->nr == in->nr_holes && s->end <= all && in->blocks == all - s->empty;
	if (s->fits)
		return 0;
	in->nr_holes = 0;
	in->blocks = all;
	in->flags &= ~(uint32_t)INODE_COUNTED;
	return inode_save(&rp->txn, in);
}

/* DROP: takes away the holes that fit no inode. */
static int repair_key(struct repair *rp, const struct batch_item *it, bool drop)
{
	struct range hole;
	struct inode in;
	struct sum *s;
	uint64_t ino;

	if (blocks_hole_decode(it->key, it->klen, it->val, it->vlen, &ino, &hole.first, &hole.end)) {
		if (!drop)
			return add_hole(rp, ino, hole);
		HASH_FIND(hh, rp->sums, &ino, sizeof(ino), s);
		return s->fits ? 0 : batch_del(&rp->txn.meta, it->key, it->klen);
	}
	if (drop || !meta_key_number(it->key, it->klen, META_INODE, &ino) || inode_decode(ino, it->val, it->vlen, &in) < 0)
		return 0;
	return check_inode(rp, &in);
}

/* Holes come before inodes: E is before I. */
static int repair_keys(struct repair *rp, struct meta *m, bool drop)
{
	static const char from = META_HOLE;
	const char last = drop ? META_HOLE : META_INODE;
	struct meta_iter *iter;
	struct batch_item it;
	int r = m->ops->iter_new(m, &from, 1, &iter);

	if (r < 0)
		return r;
	while ((r = m->ops->iter_next(iter, &it.key, &it.klen, &it.val, &it.vlen)) > 0 && *(const char *)it.key <= last) {
		r = repair_key(rp, &it, drop);
		if (r < 0)
			break;
	}
	m->ops->iter_free(iter);
	return r < 0 ? r : 0;
}

int blocks_repair(struct meta *m)
{
	struct repair rp = { 0 };
	int r;

	txn_init(&rp.txn);
	r = repair_keys(&rp, m, false);
	if (!r)
		r = repair_keys(&rp, m, true);
	if (!r && rp.txn.meta.len) {
		r = store_keys_put_count(&rp.txn.meta, &(struct store_count){ .next = INODE_ROOT });
		r = r < 0 ? r : m->ops->apply(m, rp.txn.meta.buf, rp.txn.meta.len, true);
	}
	while (rp.sums) {
		struct sum *s = rp.sums;

		HASH_DEL(rp.sums, s);
		free(s);
	}
	txn_release(&rp.txn);
	return r;
}
