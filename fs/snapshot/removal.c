/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/removal.h"

#include <errno.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "fs/snapshot/snapshot_view.h"

enum { STEP_BYTES = 1 << 20 };

struct step {
	const struct snapshots *all;
	struct removal *rm;
	struct snapshot_view heir; /* of the snapshot before; its `snapshot` is NULL without one */
	struct inode in; /* of the last row, as the heir has it; mode 0 if it lacks it */
	struct shadow_frees frees;
	struct txn *txn;
};

static int load_heirs_inode(struct step *st, uint64_t ino)
{
	int r;

	if (st->in.ino == ino)
		return 0;
	r = st->heir.snapshot ? inode_load(&st->heir.view, ino, &st->in) : -ESTALE;
	if (r == -ESTALE)
		st->in = (struct inode){ .ino = ino };
	return r == -ESTALE ? 0 : r;
}

static int pass_blocks(struct step *st, const struct meta_key *key, struct view_value val)
{
	struct block_row row = { 0 }, theirs = { 0 };
	uint64_t wanted;
	int r = row_decode(val.p, val.len, &row);

	if (!r)
		r = snapshot_data_bits(&st->heir.view, &st->in, row_index(key), &wanted);
	if (!r && wanted)
		r = row_load(st->all->live, key, st->heir.snapshot->id, &theirs);
	if (r)
		return r;
	wanted &= row.saved & ~theirs.saved;
	if (!st->txn)
		return freed_space_add_blocks(st->rm->freed, &row, ~wanted);
	r = shadow_free(st->all->live, &st->frees, &row, ~wanted, st->txn);
	if (r < 0 || !wanted)
		return r;
	for (unsigned i = 0; i < ROW_BLOCKS; i++)
		if (wanted >> i & 1)
			theirs.places[i] = row.places[i];
	theirs.saved |= wanted;
	return row_put(&st->txn->meta, key, st->heir.snapshot->id, &theirs);
}

static int other_has_blocks(void *ctx, uint32_t tag, const void *val, size_t len)
{
	const struct step *st = ctx;
	struct inode in;

	if (!val || tag == st->rm->snapshot->id)
		return 0;
	return inode_decode(0, val, len, &in) < 0 || (in.nlink && snapshot_has_blocks(&in));
}

/* A removed file's backing file goes with the last version of its inode that reads it. */
static int release_removed_file(struct step *st, const struct meta_key *key, struct view_value val)
{
	struct inode live, old;
	int r = val.p ? inode_load_stored(st->all->live, st->in.ino, &live) : -ESTALE;

	if (r < 0 || !(live.flags & INODE_HIDDEN))
		return r == -ESTALE ? 0 : r;
	r = version_each(st->all, key, 0, other_has_blocks, st);
	if (r)
		return MIN(r, 0);
	if (st->txn)
		return hidden_inode_remove(st->txn, live.ino);
	if (inode_decode(0, val.p, val.len, &old) < 0)
		return 0;
	return freed_space_add_file(st->rm->freed, live.ino,
				    MIN(old.blocks, live.blocks) * BLOCK_SIZE);
}

/* The heir needs to know that an inode was absent, but nothing else of it. */
static int heir_reads(const struct step *st, const struct meta_key *key)
{
	const struct snapshot *heir = st->heir.snapshot;
	VIEW_VALUE(own);
	int r;

	if (!heir || st->in.ino >= heir->next_ino || (!st->in.mode && key->b[0] != META_INODE))
		return 0;
	r = version_load(st->all->live, key, heir->id, &own);
	return r < 0 ? r : !r;
}

static int pass_key(struct step *st, const struct meta_key *key, struct view_value val)
{
	int r = heir_reads(st, key);

	if (r < 0)
		return r;
	if (r && st->txn)
		return version_put(&st->txn->meta, key, st->heir.snapshot->id, val.p, val.len);
	if (r)
		return 0;
	if (!st->txn)
		st->rm->freed->bytes += key->len + val.len;
	return key->b[0] == META_INODE ? release_removed_file(st, key, val) : 0;
}

static int pass_version(struct step *st, const struct batch_item *index_row)
{
	const uint32_t tag = st->rm->snapshot->id;
	struct meta_key key;
	VIEW_VALUE(val);
	int r = version_index_parse(index_row, &key) ? 0 : -EBADMSG;

	if (!r)
		r = load_heirs_inode(st, get_be64(key.b + 1));
	if (!r)
		r = version_load(st->all->live, &key, tag, &val);
	if (r > 0)
		r = (key.b[0] == META_SAVED_BLOCKS ? pass_blocks : pass_key)(st, &key, val);
	return r < 0 || !st->txn ? r : version_delete(&st->txn->meta, &key, tag);
}

static int pass_some(struct step *st)
{
	struct removal *rm = st->rm;
	const struct meta_key prefix = version_index_prefix(rm->snapshot->id);
	struct meta_key from = rm->after.len ? rm->after : prefix;
	PREFIX_SCAN(s, st->all->live, &prefix, meta_key_behind(&from));

	for (unsigned n = 0; prefix_next(&s); n++) {
		if (n == rm->nr_rows || (st->txn ? st->txn->meta.len >= STEP_BYTES :
						   freed_space_is_step_over(rm->freed)))
			return 1;
		s.scan.err = pass_version(st, &s.scan.at);
		rm->after = meta_key_copy(s.scan.at.key, s.scan.at.klen);
	}
	return s.scan.err;
}

int removal_step(const struct snapshots *all, struct removal *rm, struct wire_logpos pos,
		 struct txn *txn)
{
	struct step st = { .all = all, .rm = rm, .txn = txn };
	int r, ended;

	snapshot_view_init(&st.heir, *all, snapshot_before(all->table, rm->snapshot->id));
	r = pass_some(&st);
	ended = txn ? shadow_frees_end(&st.frees, pos, txn) : 0;
	return ended < 0 ? ended : r;
}
