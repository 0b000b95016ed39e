/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/overwrite.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/array.h"
#include "common/bytes.h"
#include "fs/objects/map.h"
#include "fs/snapshot/snapshot_view.h"

enum {
	/* The store keeps a file's pending punches in one key, so a shadow stays small. */
	SHADOW_BLOCKS = 1 << 14,
	/* A database's log then needs one more sync in 16 pages, and it still fits the intent log.
	 */
	AHEAD_BLOCKS_MIN = 32,
	AHEAD_FACTOR = 3,
	/* Blocks in objects and blank ones are not copied, so a whole row of them counts as so
	   many. */
	SHARED_ROW_BLOCKS = 4,
};

void unsaved_release(struct unsaved *u)
{
	free(u->rows);
}

/* ---- which blocks ---- */

struct search {
	struct snapshot_view sv;
	const struct block_saver *saver;
	bool saves_ahead;
	struct unsaved *found;
	struct inode in; /* of the last extent, as the snapshot has it; no blocks if it lacks it */
};

static bool needs_no_copy(const struct search *s, uint32_t index)
{
	const uint64_t off = (uint64_t)index * ROW_BLOCKS * BLOCK_SIZE,
		       end = off + (uint64_t)ROW_BLOCKS * BLOCK_SIZE;
	uint64_t until;

	return (map_stretch(s->sv.all.live, s->in.ino, off, end, &until) > 0 && until == end) ||
	       map_blank_end(s->sv.all.live, s->in.ino, off, end) == end;
}

static int add_row(struct search *s, uint32_t index, uint64_t bits)
{
	struct unsaved *u = s->found;

	for (struct unsaved_row *row = u->rows; row && row < u->rows + u->nr_rows; row++) {
		if (row->ino == s->in.ino && row->index == index) {
			u->nr_blocks += (size_t)__builtin_popcountll(bits & ~row->bits);
			row->bits |= bits;
			return 0;
		}
	}
	u->nr_blocks += needs_no_copy(s, index) ? SHARED_ROW_BLOCKS :
						  (size_t)__builtin_popcountll(bits);
	return ARRAY_ADD(u->rows, u->nr_rows,
			 ((struct unsaved_row){ s->in.ino, s->in.size, bits, index }));
}

static int search_row(struct search *s, uint32_t index, uint64_t bits)
{
	const struct meta_key key = row_key(s->in.ino, index);
	struct block_row row;
	uint64_t data = 0;
	int r = row_resolve(&s->sv.all, &key, s->sv.snapshot->id, &row);

	for (unsigned i = 0; !r && saver_has_pending(s->saver) && i < ROW_BLOCKS; i++)
		if ((bits & row.saved) >> i & 1 &&
		    !shadow_place_is_before(row.places[i], s->saver->durable))
			s->found->has_pending = true;
	if (!r && bits & ~row.saved)
		r = snapshot_data_bits(&s->sv.view, &s->in, index, &data);
	bits &= data & ~row.saved;
	return r < 0 || !bits ? r : add_row(s, index, bits);
}

/* A truncation can cover terabytes of holes. */
static int skip_hole(const struct search *s, uint64_t *block, uint64_t end)
{
	uint64_t off;
	int r;

	if (!s->in.nr_holes || end - *block <= ROW_BLOCKS)
		return 0;
	r = blocks_seek(&s->sv.view, &s->in, *block * BLOCK_SIZE, false, &off);
	if (r < 0 && r != -ENXIO)
		return r;
	*block = r < 0 ? end : MIN(off / BLOCK_SIZE, end);
	return 0;
}

/* Advances *AT, up to END unless enough blocks are found. */
static int search_blocks(struct search *s, uint64_t *at, uint64_t end)
{
	int r = 0;

	while (!r && *at < end && s->found->nr_blocks < SAVE_BLOCKS_MAX) {
		uint32_t index;

		r = skip_hole(s, at, end);
		if (r < 0 || *at == end)
			break;
		index = (uint32_t)(*at / ROW_BLOCKS);
		r = search_row(s, index, row_bits(index, *at, end));
		*at = MIN(((uint64_t)index + 1) * ROW_BLOCKS, end);
	}
	return r;
}

/* A writer that has reached the end of what was saved for it gets more than it asks for. */
static int search_ahead(struct search *s, uint64_t first, uint64_t end)
{
	const size_t slot = s->in.ino % SEQUENTIAL_FILES;
	uint64_t last = s->saver->sequential[slot].end,
		 ahead = MAX(AHEAD_BLOCKS_MIN, AHEAD_FACTOR * (end - first));

	if (s->saver->sequential[slot].ino != s->in.ino || last < first || last >= end)
		return 0;
	return search_blocks(s, &end, MIN(end + ahead, blocks_of(s->in.size)));
}

static int search_extent(struct search *s, const struct extent *e, const struct save_progress *done)
{
	uint64_t first = e->off / BLOCK_SIZE, at = first, end;
	size_t nr_before = s->found->nr_blocks;
	int r = s->in.ino == e->ino ? 0 : inode_load(&s->sv.view, e->ino, &s->in);

	if (r == -ESTALE)
		s->in = (struct inode){ .ino = e->ino };
	else if (r < 0)
		return r;
	if (!snapshot_has_blocks(&s->in) || e->off >= s->in.size)
		return 0;
	end = blocks_of(e->kind == EXTENT_TRUNCATE ? s->in.size : MIN(e->off + e->len, s->in.size));
	if (done->snapshot == s->sv.snapshot->id && done->ino == e->ino && done->first <= first)
		at = MAX(at, done->end);
	r = search_blocks(s, &at, end);
	if (r < 0 || s->found->nr_blocks == nr_before)
		return r;
	s->found->progress = (struct save_progress){ s->sv.snapshot->id, e->ino, first, at, { 0 } };
	return s->saves_ahead && e->kind == EXTENT_WRITE ? search_ahead(s, first, end) : 0;
}

/* An append lies beyond the live size. A snapshot's bytes there were saved when the file was cut.
 */
static bool destroys(const struct extent *e)
{
	return e->kind == EXTENT_TRUNCATE || e->kind == EXTENT_PUNCH || e->kind == EXTENT_WRITE ||
	       e->kind == EXTENT_COPY;
}

int overwrite_find(const struct snapshots *all, const struct block_saver *saver, bool saves_ahead,
		   struct wire_blob extents, const struct save_progress *progress,
		   struct unsaved *ret_unsaved)
{
	struct search s = { .saver = saver, .saves_ahead = saves_ahead, .found = ret_unsaved };
	struct extent e;
	size_t at = 0;
	int r = 0;

	*ret_unsaved = (struct unsaved){ .has_pending = shadow_place_is_before(saver->durable,
									       progress->awaited) };
	if (ret_unsaved->has_pending)
		return 0;
	snapshot_view_init(&s.sv, *all, snapshot_newest(all->table));
	while (!r && ret_unsaved->nr_blocks < SAVE_BLOCKS_MAX &&
	       extent_next(extents.p, extents.len, &at, &e) > 0)
		if (destroys(&e))
			r = search_extent(&s, &e, progress);
	return r;
}

/* ---- saving ---- */

/* The value of a key `p`: le64 inode, le64 first block, le32 bytes, le64 their XXH3. */
struct pending_run {
	struct shadow_place place;
	uint64_t ino, first;
	uint32_t len; /* up to the snapshot's size, because appends may change the rest */
	uint64_t hash;
};

enum { PENDING_LEN = 28, PENDING_KEY_LEN = 13 };

static struct meta_key pending_key(struct shadow_place at)
{
	return *meta_key_add(KEY_OF(META_PENDING, at.shadow), at.block, sizeof(at.block));
}

static int put_pending(struct batch *b, const struct pending_run *run)
{
	const struct meta_key key = pending_key(run->place);
	uint8_t val[PENDING_LEN];

	put_le64(val, run->ino);
	put_le64(val + 8, run->first);
	put_le32(val + 16, run->len);
	put_le64(val + 20, run->hash);
	return batch_put_key(b, &key, val, sizeof(val));
}

static int read_padded(const struct fs_view *live, uint64_t ino, uint64_t block, uint32_t len,
		       uint8_t *buf)
{
	memset(buf + len, 0, blocks_of(len) * BLOCK_SIZE - len);
	return map_read(live, ino, buf, len, block * BLOCK_SIZE);
}

struct saving {
	const struct fs_view *live;
	struct block_saver *saver;
	bool gives_up;
	struct wire_writer bytes;
	struct txn *txn;
};

/* The bytes that were gathered end where the next block goes. */
static int flush_bytes(struct saving *s)
{
	const struct shadow_place end = s->saver->end;
	const size_t len = s->bytes.len;

	s->bytes.len = 0;
	return len ? txn_append(s->txn, end.shadow, (uint64_t)end.block * BLOCK_SIZE - len,
				s->bytes.buf, len) :
		     0;
}

/* The copy becomes rows of the shadow's map, in the same batch. So the run needs no key `p`. */
static int share_run(struct saving *s, const struct pending_run *run)
{
	int r = map_check(s->live, run->ino, run->first * BLOCK_SIZE, run->len);

	if (!r)
		r = flush_bytes(s);
	return r < 0 ? r :
		       txn_copy(s->txn, run->place.shadow, (uint64_t)run->place.block * BLOCK_SIZE,
				run->ino, run->first * BLOCK_SIZE, run->len);
}

static int copy_run(struct saving *s, struct pending_run *run)
{
	const size_t padded = blocks_of(run->len) * BLOCK_SIZE;
	uint8_t *buf = wire_reserve(&s->bytes, padded);
	int r;

	if (!buf)
		return s->bytes.err;
	r = read_padded(s->live, run->ino, run->first, run->len, buf);
	if (r < 0) {
		s->bytes.len -= padded;
		return r;
	}
	run->hash = XXH3_64bits(buf, run->len);
	return put_pending(&s->txn->meta, run);
}

/* NR blocks from AT on in the row. */
static int save_run(struct saving *s, const struct unsaved_row *u, unsigned at, unsigned nr,
		    struct block_row *row)
{
	struct pending_run run = { s->saver->end, u->ino, (uint64_t)u->index * ROW_BLOCKS + at, 0,
				   0 };
	const uint64_t off = run.first * BLOCK_SIZE;
	int r;

	run.len = (uint32_t)MIN((uint64_t)nr * BLOCK_SIZE, u->size - off);
	/* Blank blocks stay a hole in the shadow. */
	if (map_overlaps(s->live, u->ino, off, off + run.len))
		r = share_run(s, &run);
	else if (map_blank_end(s->live, u->ino, off, off + run.len) == off + run.len)
		r = flush_bytes(s);
	else
		r = copy_run(s, &run);
	if (r == -EIO && s->gives_up) {
		run.place = (struct shadow_place){ 0 };
		r = 0;
	} else if (!r) {
		s->saver->end.block += nr;
	}
	for (unsigned i = 0; i < nr; i++) {
		row->saved |= (uint64_t)1 << (at + i);
		row->places[at + i] = (struct shadow_place){ run.place.shadow,
							     run.place.block + i };
	}
	s->saver->sequential[u->ino % SEQUENTIAL_FILES].ino = u->ino;
	s->saver->sequential[u->ino % SEQUENTIAL_FILES].end = run.first + nr;
	return r;
}

static int save_row(struct saving *s, const struct unsaved_row *u, uint32_t tag)
{
	const struct meta_key key = row_key(u->ino, u->index);
	const unsigned longest = s->gives_up ? 1 : ROW_BLOCKS;
	struct block_row row;
	int r = row_load(s->live, &key, tag, &row);

	for (unsigned at = 0, nr; !r && at < ROW_BLOCKS; at += MAX(nr, 1)) {
		for (nr = 0; nr < longest && at + nr < ROW_BLOCKS && u->bits >> (at + nr) & 1;)
			nr++;
		if (nr)
			r = save_run(s, u, at, nr, &row);
	}
	return r < 0 ? r : row_put(&s->txn->meta, &key, tag, &row);
}

/* One sync covers one file, so only one shadow has pending blocks. */
static int choose_shadow(const struct fs_view *live, struct block_saver *saver,
			 struct wire_logpos pos, struct inode *ret_shadow)
{
	int r = saver->end.shadow && saver->end.block < SHADOW_BLOCKS ?
			inode_load_stored(live, saver->end.shadow, ret_shadow) :
			-ESTALE;

	if (r != -ESTALE)
		return r;
	if (saver_has_pending(saver))
		return -EBUSY;
	saver->end = saver->durable = (struct shadow_place){ SHADOW_FIRST + pos.lsn, 0 };
	*ret_shadow = hidden_inode(saver->end.shadow, 0, pos);
	return 0;
}

int overwrite_save(const struct snapshots *all, struct block_saver *saver, const struct unsaved *u,
		   bool gives_up, struct wire_logpos pos, struct txn *txn)
{
	struct saving s = { all->live, saver, gives_up, { 0 }, txn };
	struct inode shadow;
	int r = choose_shadow(all->live, saver, pos, &shadow);

	for (size_t i = 0; !r && i < u->nr_rows; i++)
		r = save_row(&s, &u->rows[i], snapshot_newest(all->table)->id);
	if (!r && saver->end.block > shadow.blocks) {
		r = flush_bytes(&s);
		shadow.rdev += saver->end.block - shadow.blocks;
		shadow.blocks = saver->end.block;
		shadow.size = shadow.blocks * BLOCK_SIZE;
		shadow.stamp = pos;
		shadow.change++;
		inode_save(txn, &shadow);
	}
	wire_writer_release(&s.bytes);
	return r;
}

int overwrite_confirm(const struct fs_view *live, struct shadow_place first,
		      struct shadow_place end, struct txn *txn)
{
	const struct meta_key from = pending_key(first), until = pending_key(end);
	VIEW_SCAN(s, live, &from, VIEW_SAME_NUMBER);

	while (view_next(&s) && meta_key_compare(s.at.key, s.at.klen, until.b, until.len) < 0)
		batch_del(&txn->meta, s.at.key, s.at.klen);
	return s.err;
}

/* ---- after a failover or a power loss ---- */

static bool has_bytes(const struct fs_view *live, uint64_t ino, uint64_t block,
		      const struct pending_run *run)
{
	_cleanup_free_ uint8_t *buf = malloc(blocks_of(run->len) * BLOCK_SIZE);

	return buf && !read_padded(live, ino, block, run->len, buf) &&
	       XXH3_64bits(buf, run->len) == run->hash;
}

struct dropping {
	const struct snapshots *all;
	const struct pending_run *run;
	struct meta_key key;
	bool is_in_neither;
	struct shadow_frees frees;
	struct txn *txn;
};

/* The removal of a snapshot may have given the blocks another tag, or freed some. */
static int drop_from_row(void *ctx, uint32_t tag, const void *val, size_t len)
{
	struct dropping *d = ctx;
	const struct shadow_place first = d->run->place;
	const struct snapshot *of = snapshot_by_id(d->all->table, tag);
	const bool is_lost = d->is_in_neither && !(of && of->state == SNAPSHOT_SYNCING);
	struct block_row row = { 0 };
	uint64_t bits = 0;
	int r = row_decode(val, len, &row);

	for (unsigned i = 0; i < ROW_BLOCKS; i++)
		if (row.saved >> i & 1 && row.places[i].shadow == first.shadow &&
		    row.places[i].block - first.block < blocks_of(d->run->len))
			bits |= (uint64_t)1 << i;
	if (r < 0 || !bits)
		return r;
	r = shadow_free(d->all->live, &d->frees, &row, bits, d->txn);
	for (unsigned i = 0; is_lost && i < ROW_BLOCKS; i++) {
		if (bits >> i & 1) {
			row.places[i] = (struct shadow_place){ 0 };
			row.saved |= (uint64_t)1 << i;
		}
	}
	return r < 0 ? r : row_put(&d->txn->meta, &d->key, tag, &row);
}

/*
 * If the live blocks are unchanged, the copy is not needed. Otherwise the overwrite has begun, so
 * the sync had ended, and only the record of that was lost.
 *
 * The exception is a snapshot that was not synced yet, whose own writes may be lost. It will be
 * removed, and the older ones still find their bytes in the file.
 */
static int settle(const struct snapshots *all, const struct pending_run *run, bool gives_up,
		  struct wire_logpos pos, struct txn *txn)
{
	struct dropping d = { .all = all,
			      .run = run,
			      .key = row_key(run->ino, (uint32_t)(run->first / ROW_BLOCKS)),
			      .txn = txn };
	int r;

	if (!has_bytes(all->live, run->ino, run->first, run)) {
		if (has_bytes(all->live, run->place.shadow, run->place.block, run))
			return 0;
		if (!gives_up)
			return -EAGAIN;
		d.is_in_neither = true;
	}
	r = version_each(all, &d.key, 0, drop_from_row, &d);
	shadow_frees_end(&d.frees, pos, txn);
	return r;
}

int overwrite_recover(const struct snapshots *all, bool gives_up, struct wire_logpos pos,
		      struct txn *txn)
{
	VIEW_SCAN(s, all->live, KEY_KIND(META_PENDING), VIEW_SAME_KIND);
	const uint8_t *key, *val;
	struct pending_run run;
	int r;

	if (!view_next(&s))
		return s.err;
	key = s.at.key;
	val = s.at.val;
	if (s.at.klen != PENDING_KEY_LEN || s.at.vlen != PENDING_LEN)
		return -EBADMSG;
	run = (struct pending_run){ { s.number, get_be32(key + 9) },
				    get_le64(val),
				    get_le64(val + 8),
				    get_le32(val + 16),
				    get_le64(val + 20) };
	if (!run.len || run.len > ROW_BLOCKS * BLOCK_SIZE)
		return -EBADMSG;
	batch_del(&txn->meta, key, s.at.klen);
	r = settle(all, &run, gives_up, pos, txn);
	return r < 0 ? r : 1;
}
