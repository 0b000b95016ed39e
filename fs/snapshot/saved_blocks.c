/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/saved_blocks.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/array.h"
#include "common/bytes.h"

/* A stored run: u8 first block, u8 number of blocks, le64 shadow, le32 block in the shadow. */
enum { RUN_LEN = 14 };

uint64_t row_bits(uint32_t index, uint64_t first, uint64_t end)
{
	uint64_t start = (uint64_t)index * ROW_BLOCKS;

	first = MAX(first, start);
	end = MIN(end, start + ROW_BLOCKS);
	return first < end ? UINT64_MAX >> (ROW_BLOCKS - (end - first)) << (first - start) : 0;
}

unsigned row_run(const struct block_row *row, unsigned at)
{
	const struct shadow_place *p = &row->places[at];
	unsigned nr = 0;

	while (at + nr < ROW_BLOCKS && row->saved >> (at + nr) & 1 && p[nr].shadow == p->shadow &&
	       p[nr].block == p->block + nr)
		nr++;
	return nr;
}

struct meta_key row_key(uint64_t ino, uint32_t index)
{
	return *meta_key_add(KEY_OF(META_SAVED_BLOCKS, ino), index, sizeof(index));
}

uint32_t row_index(const struct meta_key *key)
{
	return get_be32(key->b + key->len - sizeof(uint32_t));
}

int row_decode(const void *val, size_t len, struct block_row *row)
{
	if (!val || len % RUN_LEN)
		return -EBADMSG;
	for (const uint8_t *p = val, *end = p + len; p < end; p += RUN_LEN) {
		if (p[0] + p[1] > ROW_BLOCKS)
			return -EBADMSG;
		for (unsigned i = 0; i < p[1]; i++) {
			uint64_t bit = (uint64_t)1 << (p[0] + i);

			if (!(row->saved & bit))
				row->places[p[0] + i] = (struct shadow_place){
					get_le64(p + 2), get_le32(p + 10) + i
				};
			row->saved |= bit;
		}
	}
	return 0;
}

int row_load(const struct fs_view *live, const struct meta_key *key, uint32_t tag,
	     struct block_row *ret_row)
{
	VIEW_VALUE(val);
	int r = version_load(live, key, tag, &val);

	ret_row->saved = 0;
	return r <= 0 ? r : row_decode(val.p, val.len, ret_row);
}

static int add_version(void *row, uint32_t tag, const void *val, size_t len)
{
	(void)tag;
	return row_decode(val, len, row);
}

int row_resolve(const struct snapshots *all, const struct meta_key *key, uint32_t id,
		struct block_row *ret_row)
{
	ret_row->saved = 0;
	return version_each(all, key, id, add_version, ret_row);
}

int row_put(struct batch *b, const struct meta_key *key, uint32_t tag, const struct block_row *row)
{
	uint8_t val[ROW_BLOCKS * RUN_LEN], *p = val;

	for (unsigned at = 0, nr; at < ROW_BLOCKS; at += MAX(nr, 1)) {
		nr = row_run(row, at);
		if (!nr)
			continue;
		p[0] = (uint8_t)at;
		p[1] = (uint8_t)nr;
		put_le64(p + 2, row->places[at].shadow);
		put_le32(p + 10, row->places[at].block);
		p += RUN_LEN;
	}
	if (p == val)
		return version_delete(b, key, tag);
	return version_put(b, key, tag, val, (size_t)(p - val));
}

struct inode hidden_inode(uint64_t ino, uint64_t size, struct wire_logpos pos)
{
	return (struct inode){ .ino = ino,
			       .mode = S_IFREG,
			       .size = size,
			       .blocks = blocks_of(size),
			       .change = 1,
			       .stamp = pos,
			       .layout = INODE_FILE,
			       .flags = INODE_HIDDEN };
}

int hidden_inode_remove(struct txn *txn, uint64_t ino)
{
	batch_del_key(&txn->meta, KEY_INODE(ino));
	return txn_remove(txn, ino);
}

static int find_shadow(const struct fs_view *live, struct shadow_frees *f, uint64_t ino,
		       struct inode **ret_shadow)
{
	struct inode in;
	int r;

	for (size_t i = 0; i < f->nr; i++) {
		*ret_shadow = &f->shadows[i];
		if (f->shadows[i].ino == ino)
			return 0;
	}
	r = inode_load_stored(live, ino, &in);
	if (!r)
		r = ARRAY_ADD(f->shadows, f->nr, in);
	if (!r)
		*ret_shadow = &f->shadows[f->nr - 1];
	return r;
}

static int free_run(const struct fs_view *live, struct shadow_frees *f, struct shadow_place at,
		    unsigned nr, struct txn *txn)
{
	struct inode *shadow;
	int r = at.shadow >= SHADOW_FIRST ? find_shadow(live, f, at.shadow, &shadow) : -ESTALE;

	/* Lost blocks have no shadow, and a repair may have lost one. */
	if (r)
		return r == -ESTALE ? 0 : r;
	shadow->rdev -= MIN(shadow->rdev, nr);
	return txn_punch(txn, at.shadow, (uint64_t)at.block * BLOCK_SIZE,
			 (uint64_t)nr * BLOCK_SIZE);
}

int shadow_free(const struct fs_view *live, struct shadow_frees *f, struct block_row *row,
		uint64_t bits, struct txn *txn)
{
	uint64_t kept = row->saved & ~bits;
	int r = 0;

	row->saved &= bits;
	for (unsigned at = 0, nr; !r && at < ROW_BLOCKS; at += MAX(nr, 1)) {
		nr = row_run(row, at);
		if (nr)
			r = free_run(live, f, row->places[at], nr, txn);
	}
	row->saved = kept;
	return r;
}

int shadow_frees_end(struct shadow_frees *f, struct wire_logpos pos, struct txn *txn)
{
	for (struct inode *in = f->shadows; f->nr; in++, f->nr--) {
		in->stamp = pos;
		in->change++;
		if (in->rdev)
			inode_save(txn, in);
		else
			hidden_inode_remove(txn, in->ino);
	}
	free(TAKE_PTR(f->shadows));
	return txn_error(txn);
}
