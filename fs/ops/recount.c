/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/ops/recount.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/hash.h"
#include "fs/inode/inode.h"
#include "fs/quota/promise.h"

struct sum_id {
	uint32_t type, id;
};

struct sum {
	struct sum_id of;
	struct quota counted;
	UT_hash_handle hh;
};

/* NULL: no memory. */
static struct quota *sum_of(struct sum **sums, enum quota_type type, uint32_t id)
{
	struct sum_id of = { type, id };
	struct sum *s = HASH_LOOKUP_OR_ADD(*sums, of, of);

	return s ? &s->counted : NULL;
}

static int add(struct sum **sums, enum quota_type type, uint32_t id, uint64_t blocks)
{
	struct quota *q = sum_of(sums, type, id);

	if (!q)
		return -ENOMEM;
	q->blocks.used += blocks;
	q->inodes.used++;
	return 0;
}

static int add_promise(struct sum **sums, struct sum_id of, const struct batch_item *it)
{
	struct quota *q = sum_of(sums, (enum quota_type)of.type, of.id);
	struct promise p;
	int r = promise_decode(it->val, it->vlen, &p);

	if (r < 0 || !q)
		return r < 0 ? r : -ENOMEM;
	q->blocks.promised += p.blocks;
	q->inodes.promised += p.inodes;
	return 0;
}

static int add_inode(struct sum **sums, uint64_t ino, const void *val, size_t vlen)
{
	struct inode in;
	int r = inode_decode(ino, val, vlen, &in);

	if (r < 0 || !(in.flags & INODE_COUNTED))
		return r;
	r = add(sums, QUOTA_USER, in.uid, inode_blocks(&in));
	if (!r)
		r = add(sums, QUOTA_GROUP, in.gid, inode_blocks(&in));
	return r < 0 || !in.project ? r : add(sums, QUOTA_TREE, in.project, inode_blocks(&in));
}

static bool is_same(const struct quota_amount *a, const struct quota_amount *b)
{
	return a->used == b->used && a->promised == b->promised;
}

/* And takes the sum away. */
static int compare_row(struct sum **sums, struct sum_id of, const struct quota *row, recount_fn fn, void *ctx)
{
	struct quota counted = { 0 };
	struct sum *s = HASH_LOOKUP(*sums, of, of);

	if (s) {
		counted = s->counted;
		HASH_DEL(*sums, s);
		free(s);
	}
	if (is_same(&row->blocks, &counted.blocks) && is_same(&row->inodes, &counted.inodes))
		return 0;
	return fn(ctx, (enum quota_type)of.type, of.id, row, &counted);
}

/* Promises and inodes come first: G and I are before Q. */
static int look(struct sum **sums, const struct batch_item *it, recount_fn fn, void *ctx)
{
	struct quota row;
	struct sum_id of;
	uint64_t ino;
	int r;

	if (meta_key_number(it->key, it->klen, META_INODE, &ino))
		return add_inode(sums, ino, it->val, it->vlen);
	if (meta_key_promised_id(it->key, it->klen, &of.type, &of.id))
		return add_promise(sums, of, it);
	if (!meta_key_quota_id(it->key, it->klen, &of.type, &of.id) || of.id == QUOTA_DEFAULT)
		return 0;
	r = quota_decode(it->val, it->vlen, &row);
	return r < 0 ? r : compare_row(sums, of, &row, fn, ctx);
}

int recount(const struct fs_view *view, recount_fn fn, void *ctx)
{
	VIEW_SCAN(scan, view, KEY_KIND(META_PROMISE), VIEW_TO_END);
	struct sum *sums = NULL;
	int r;

	while (view_next(&scan) && *(const uint8_t *)scan.at.key <= META_QUOTA)
		scan.err = look(&sums, &scan.at, fn, ctx);
	r = scan.err;
	/* Those that are left have no row. */
	while (sums) {
		struct sum *s = sums;

		HASH_DEL(sums, s);
		if (!r)
			r = fn(ctx, (enum quota_type)s->of.type, s->of.id, &(struct quota){ 0 }, &s->counted);
		free(s);
	}
	return r;
}

static int put_right(void *ctx, enum quota_type type, uint32_t id, const struct quota *row, const struct quota *counted)
{
	struct quota q = *row;

	q.blocks.used = counted->blocks.used;
	q.blocks.promised = counted->blocks.promised;
	q.inodes.used = counted->inodes.used;
	q.inodes.promised = counted->inodes.promised;
	return quota_save(ctx, type, id, &q);
}

int recount_repair(const struct fs_view *view, struct txn *txn)
{
	return recount(view, put_right, txn);
}
