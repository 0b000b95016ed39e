/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * See checksum.h. The keys lie beside those of store_length.c, for the same reason: an older
 * version deletes them when it opens the store, so no checksum outlives a write that ignores it.
 */
#include "cfsd/store/checksum.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/store/checksum_flip.h"
#include "common/bytes.h"
#include "common/disk/hash_avx2.h"
#include "common/log.h"

enum { KIND_ROW = 'C', KIND_GENERATION = 'G', KIND_NO_DOUBT = 'X' };
enum { ROW_PREFIX = 18, ROW_KEY = 26, ROW_HEAD = 12, ROW_TAIL = 9, DELETE_STEP = 16384 };
enum { DOUBT_BATCH_BYTES = 1 << 20 };

#define KEY_ROW(ino, chunk) meta_key_add(KEY_LOCAL(KIND_ROW, ino), chunk, 8)

uint64_t checksum_of(const void *block)
{
	uint64_t sum = hash_fastest(block, BLOCK_SIZE);

	return checksum_is_real(sum) ? sum : ~sum;
}

/* ---- the generation ---- */

int checksums_load(struct checksums *c)
{
	const struct fs_view view = meta_view(c->meta);
	VIEW_VALUE(val);
	int r = view_get(&view, KEY_LOCAL(KIND_GENERATION, 0), &val);

	c->generation = !r && val.len == sizeof(uint32_t) ? get_le32(val.p) : 0;
	return r == -ENOENT ? 0 : r;
}

int checksums_doubt(struct checksums *c, struct batch *b)
{
	uint8_t val[sizeof(uint32_t)];

	put_le32(val, ++c->generation);
	return batch_put_key(b, KEY_LOCAL(KIND_GENERATION, 0), val, sizeof(val));
}

int checksums_forbid_doubt(struct meta *m)
{
	BATCH_SCOPE(b);

	batch_put_key(&b, KEY_LOCAL(KIND_NO_DOUBT, 0), "", 0);
	return meta_commit(m, &b, true);
}

int checksums_is_doubt_forbidden(struct meta *m)
{
	const struct fs_view view = meta_view(m);
	VIEW_VALUE(val);
	int r = view_get(&view, KEY_LOCAL(KIND_NO_DOUBT, 0), &val);

	return r == -ENOENT ? 0 : r < 0 ? r : 1;
}

int checksums_allow_doubt(struct meta *m)
{
	int r = checksums_is_doubt_forbidden(m);
	BATCH_SCOPE(b);

	if (r > 0)
		batch_del_key(&b, KEY_LOCAL(KIND_NO_DOUBT, 0));
	return r < 0 ? r : meta_commit(m, &b, false);
}

/* ---- rows ---- */

void checksum_row_set(struct checksum_row *row, size_t index, uint64_t sum)
{
	row->sums[index] = sum;
	row->unconfirmed &= ~(UINT64_C(1) << index);
	row->damaged &= ~(UINT64_C(1) << index);
}

/* A value that is torn, as a repair may leave it, counts as no row. */
static void decode_row(const struct checksums *c, const uint8_t *val, size_t len,
		       struct checksum_row *row)
{
	if (len >= ROW_HEAD + ROW_TAIL && !((len - ROW_HEAD - ROW_TAIL) % 8)) {
		len -= ROW_TAIL;
		row->damaged = get_le64(val + len + 1);
	}
	if (len < ROW_HEAD || len > ROW_HEAD + sizeof(row->sums) || (len - ROW_HEAD) % 8)
		return;
	row->unconfirmed = get_le32(val) == c->generation ? get_le64(val + 4) : UINT64_MAX;
	for (size_t i = 0; ROW_HEAD + 8 * i < len; i++)
		row->sums[i] = get_le64(val + ROW_HEAD + 8 * i);
}

/* The rows inside a cut stay until its bytes are freed, and must not count meanwhile. */
static void clear_cut_blocks(const struct trims *t, struct checksum_row *row)
{
	uint64_t start = row->chunk * CHUNK_SIZE, stop = start + CHUNK_SIZE, cut, end;

	for (uint64_t at = start; at < stop && trims_find(t, row->ino, at, &cut, &end); at = end) {
		uint64_t first = blocks_of(MAX(cut, start)), last = MIN(end, stop) / BLOCK_SIZE;

		for (uint64_t block = first; block < last; block++)
			checksum_row_set(row, block % CHUNK_BLOCKS, CHECKSUM_NONE);
	}
}

int checksum_row_load(const struct checksums *c, uint64_t ino, uint64_t chunk,
		      struct checksum_row *ret_row)
{
	const struct meta_key *k = KEY_ROW(ino, chunk);
	VIEW_VALUE(val);
	int r = c->meta->ops->get(c->meta, k->b, k->len, &val.p, &val.len);

	*ret_row = (struct checksum_row){ .ino = ino, .chunk = chunk };
	if (r < 0)
		return r == -ENOENT ? 0 : r;
	decode_row(c, val.p, val.len, ret_row);
	if (c->trims)
		clear_cut_blocks(c->trims, ret_row);
	return 0;
}

int checksum_row_save(const struct checksums *c, const struct checksum_row *row, struct batch *b)
{
	uint8_t val[ROW_HEAD + sizeof(row->sums) + ROW_TAIL];
	size_t nr = CHUNK_BLOCKS;

	while (nr && row->sums[nr - 1] == CHECKSUM_NONE)
		nr--;
	if (!nr)
		return batch_del_key(b, KEY_ROW(row->ino, row->chunk));
	put_le32(val, c->generation);
	put_le64(val + 4, row->unconfirmed);
	for (size_t i = 0; i < nr; i++)
		put_le64(val + ROW_HEAD + 8 * i, row->sums[i]);
	val[ROW_HEAD + 8 * nr] = 0;
	put_le64(val + ROW_HEAD + 8 * nr + 1, row->damaged);
	return batch_put_key(b, KEY_ROW(row->ino, row->chunk), val,
			     ROW_HEAD + 8 * nr + (row->damaged ? ROW_TAIL : 0));
}

static int get_sums(const struct checksums *c, uint64_t ino, uint64_t first, size_t nr,
		    bool only_confirmed, uint64_t *ret_sums)
{
	struct checksum_row row = { 0 };
	int r = 0;

	for (size_t i = 0; !r && i < nr; i++) {
		size_t index = (first + i) % CHUNK_BLOCKS;

		if (!i || !index)
			r = checksum_row_load(c, ino, (first + i) / CHUNK_BLOCKS, &row);
		ret_sums[i] = only_confirmed && row.unconfirmed >> index & 1 ? CHECKSUM_NONE :
									       row.sums[index];
	}
	return r;
}

int checksums_get(const struct checksums *c, uint64_t ino, uint64_t first, size_t nr,
		  uint64_t *ret_sums)
{
	return get_sums(c, ino, first, nr, true, ret_sums);
}

int checksums_get_stored(const struct checksums *c, uint64_t ino, uint64_t first, size_t nr,
			 uint64_t *ret_sums)
{
	return get_sums(c, ino, first, nr, false, ret_sums);
}

int checksums_put(const struct checksums *c, uint64_t ino, uint64_t first, size_t nr,
		  const uint64_t *sums)
{
	struct checksum_row row = { 0 };
	BATCH_SCOPE(b);
	int r = 0;

	for (size_t i = 0; !r && i < nr; i++) {
		size_t index = (first + i) % CHUNK_BLOCKS;

		if (!i || !index)
			r = checksum_row_load(c, ino, (first + i) / CHUNK_BLOCKS, &row);
		checksum_row_set(&row, index, sums[i]);
		if (!r && (i + 1 == nr || index + 1 == CHUNK_BLOCKS))
			r = checksum_row_save(c, &row, &b);
	}
	return r < 0 ? r : meta_commit(c->meta, &b, false);
}

int checksums_mark_damaged(const struct checksums *c, uint64_t ino, uint64_t chunk, uint64_t blocks)
{
	struct checksum_row row;
	BATCH_SCOPE(b);
	int r = checksum_row_load(c, ino, chunk, &row);

	if (r < 0 || !(blocks & ~row.damaged))
		return r;
	row.damaged |= blocks;
	r = checksum_row_save(c, &row, &b);
	if (!r)
		r = meta_commit(c->meta, &b, false);
	return r < 0 ? r : 1;
}

/* Moves S to its next key. True: that is a row of the same file as the key FIRST. */
static bool next_row(struct view_scan *s, const struct meta_key *first, uint64_t *ret_chunk)
{
	if (!view_next(s) || s->at.klen != ROW_KEY || memcmp(s->at.key, first->b, ROW_PREFIX) != 0)
		return false;
	*ret_chunk = get_be64((const uint8_t *)s->at.key + ROW_PREFIX);
	return true;
}

int checksums_doubt_file(const struct checksums *c, uint64_t ino, uint64_t from, size_t *rows_left)
{
	const struct meta_key *first = KEY_ROW(ino, from / CHUNK_SIZE);
	const struct fs_view view = meta_view(c->meta);
	VIEW_SCAN(s, &view, first, VIEW_SAME_NUMBER);
	uint64_t chunk;
	BATCH_SCOPE(b);

	for (; next_row(&s, first, &chunk); --*rows_left) {
		struct checksum_row row = { .ino = ino, .chunk = chunk };
		uint64_t nr_durable = chunk == from / CHUNK_SIZE ? from % CHUNK_SIZE / BLOCK_SIZE :
								   0;

		if (!*rows_left)
			return 1;
		decode_row(c, s.at.val, s.at.vlen, &row);
		row.unconfirmed |= UINT64_MAX << nr_durable;
		s.err = checksum_row_save(c, &row, &b);
		if (!s.err && b.len >= DOUBT_BATCH_BYTES) {
			s.err = meta_commit(c->meta, &b, false);
			b.len = 0;
		}
	}
	return s.err < 0 ? s.err : meta_commit(c->meta, &b, false);
}

int checksums_next_row(struct meta *m, uint64_t ino, uint64_t off, uint64_t *ret_off)
{
	const struct meta_key *from = KEY_ROW(ino, off / CHUNK_SIZE);
	const struct fs_view view = meta_view(m);
	VIEW_SCAN(s, &view, from, VIEW_SAME_NUMBER);
	uint64_t chunk;

	*ret_off = next_row(&s, from, &chunk) ? chunk * CHUNK_SIZE : UINT64_MAX;
	return s.err;
}

/* 1: it has stopped after MAX rows. *OFF is then behind them. */
static int delete_rows(struct meta *m, uint64_t ino, uint64_t *off, uint64_t end, size_t max,
		       struct batch *b)
{
	const struct meta_key *from = KEY_ROW(ino, *off / CHUNK_SIZE + !!(*off % CHUNK_SIZE));
	const struct fs_view view = meta_view(m);
	VIEW_SCAN(s, &view, from, VIEW_SAME_NUMBER);
	uint64_t chunk;
	size_t nr = 0;

	while (nr < max && next_row(&s, from, &chunk) && chunk < end / CHUNK_SIZE) {
		s.err = batch_del(b, s.at.key, s.at.klen);
		*off = (chunk + 1) * CHUNK_SIZE;
		nr++;
	}
	return s.err < 0 ? s.err : nr == max;
}

int checksums_delete(struct meta *m, uint64_t ino, uint64_t off, uint64_t end, struct batch *b)
{
	return delete_rows(m, ino, &off, end, SIZE_MAX, b);
}

static int delete_step(struct meta *m, uint64_t ino, uint64_t *off, uint64_t end)
{
	BATCH_SCOPE(b);
	int more = delete_rows(m, ino, off, end, DELETE_STEP, &b);
	int r = more < 0 ? more : meta_commit(m, &b, false);

	return r < 0 ? r : more;
}

int checksums_delete_some(struct meta *m, uint64_t ino, uint64_t off, uint64_t end)
{
	return delete_step(m, ino, &off, end);
}

int checksums_remove_file_some(struct meta *m, struct data *d, uint64_t ino,
			       struct file_removal *place)
{
	int r = 0;

	if (place->ino != ino)
		*place = (struct file_removal){ ino };
	if (place->off != UINT64_MAX)
		r = delete_step(m, ino, &place->off, UINT64_MAX);
	if (!r) {
		place->off = UINT64_MAX;
		r = data_remove_some(d, ino);
	}
	if (r <= 0)
		*place = (struct file_removal){ 0 };
	return r;
}

/* ---- reading ---- */

struct block_check checksum_check(const struct checksums *c, const struct checksum_row *row,
				  uint64_t off, const void *bytes)
{
	size_t index = off / BLOCK_SIZE % CHUNK_BLOCKS;
	struct block_check check = { .sum = checksum_of(bytes) };

	if (row->sums[index] == CHECKSUM_UNCERTAIN)
		return (struct block_check){ BLOCK_UNCHECKED, true, check.sum };
	check.is_unconfirmed = row->sums[index] != CHECKSUM_NONE && row->unconfirmed >> index & 1;
	if (row->sums[index] == check.sum)
		check.state = BLOCK_GOOD;
	else if (row->sums[index] == CHECKSUM_NONE)
		check.state = data_is_zero(bytes, BLOCK_SIZE) ? BLOCK_EMPTY : BLOCK_UNCHECKED;
	else if (row->sums[index] == CHECKSUM_BAD)
		check.state = BLOCK_BAD;
	else if (c->lengths && lengths_lacks(c->lengths, row->ino, off, off + BLOCK_SIZE))
		check.state = BLOCK_CUT;
	else
		check.state = check.is_unconfirmed && !(row->damaged >> index & 1) ?
				      BLOCK_UNCERTAIN :
				      BLOCK_BAD;
	return check;
}

struct block_check checksum_check_or_correct(const struct checksums *c,
					     const struct checksum_row *row, uint64_t off,
					     void *bytes)
{
	struct block_check check = checksum_check(c, row, off, bytes);
	uint64_t wanted = row->sums[off / BLOCK_SIZE % CHUNK_BLOCKS];
	int at = check.state == BLOCK_UNCERTAIN && c->flips ?
			 flip_search_run(c->flips, bytes, check.sum, wanted) :
			 -1;

	if (at < 0)
		return check;
	off += (uint64_t)at;
	log_info("data",
		 "inode %" PRIu64 " differed from its checksum in one bit of byte %" PRIu64
		 " after lost writes: corrected it",
		 row->ino, off);
	/* Until the bit is durable, nothing may confirm the checksum. */
	if (c->data->ops->write(c->data, row->ino, (uint8_t *)bytes + at, 1, off) < 0 ||
	    c->data->ops->sync(c->data, row->ino) < 0)
		return (struct block_check){ BLOCK_BAD, true, check.sum };
	return (struct block_check){ BLOCK_GOOD, true, wanted };
}

static bool is_loaded(const struct loaded_bytes *l, uint64_t ino, const void *buf, size_t len,
		      uint64_t off)
{
	return l->len && ino == l->ino && off >= l->off && off + len <= l->off + l->len &&
	       buf == l->at + (off - l->off);
}

ssize_t checksums_read_raw(const struct checksums *c, uint64_t ino, uint64_t first, size_t nr,
			   void *buf)
{
	const struct data_ops *ops = c->data->ops;
	uint64_t off = first * BLOCK_SIZE;
	size_t len = nr * BLOCK_SIZE;
	ssize_t n = is_loaded(&c->loaded, ino, buf, len, off) ?
			    (ssize_t)len :
		    c->is_nonblocking && ops->read_now ?
			    ops->read_now(c->data, ino, buf, len, off) :
			    ops->read(c->data, ino, buf, len, off);

	if (n < 0)
		return n;
	if (c->trims)
		trims_mask(c->trims, ino, buf, (size_t)n, off);
	memset((uint8_t *)buf + n, 0, len - (size_t)n);
	return n;
}

ssize_t checksums_read_blocks(const struct checksums *c, uint64_t ino, uint64_t first, size_t nr,
			      void *buf, struct block_check *ret_checks)
{
	ssize_t n = checksums_read_raw(c, ino, first, nr, buf);
	struct checksum_row row = { 0 };

	for (size_t i = 0; n >= 0 && i < nr; i++) {
		uint64_t block = first + i;
		int r = 0;

		if (!i || !(block % CHUNK_BLOCKS))
			r = checksum_row_load(c, ino, block / CHUNK_BLOCKS, &row);
		if (r < 0)
			return r;
		ret_checks[i] = checksum_check_or_correct(c, &row, block * BLOCK_SIZE,
							  (uint8_t *)buf + i * BLOCK_SIZE);
	}
	return n;
}

/* Reads the whole blocks at OFF up to the end of their chunk, or else a part of one block. */
static ssize_t read_piece(const struct checksums *c, uint64_t ino, uint8_t *buf, size_t *len,
			  uint64_t off, struct block_check ret_checks[CHUNK_BLOCKS])
{
	size_t skip = off % BLOCK_SIZE;
	uint8_t block[BLOCK_SIZE];
	ssize_t n;

	if (!skip && *len >= BLOCK_SIZE) {
		*len = MIN(*len - *len % BLOCK_SIZE, CHUNK_SIZE - off % CHUNK_SIZE);
		return checksums_read_blocks(c, ino, off / BLOCK_SIZE, *len / BLOCK_SIZE, buf,
					     ret_checks);
	}
	*len = MIN(*len, BLOCK_SIZE - skip);
	n = checksums_read_blocks(c, ino, off / BLOCK_SIZE, 1, block, ret_checks);
	if (n < 0)
		return n;
	memcpy(buf, block + skip, *len);
	return (size_t)n > skip ? (ssize_t)MIN((size_t)n - skip, *len) : 0;
}

ssize_t checksums_read(const struct checksums *c, uint64_t ino, void *buf, size_t len, uint64_t off,
		       checksum_found_fn *found, void *ctx)
{
	struct block_check checks[CHUNK_BLOCKS] = { 0 };
	size_t nr_read = 0, piece;

	for (size_t done = 0; done < len; done += piece) {
		ssize_t n;

		piece = len - done;
		n = read_piece(c, ino, (uint8_t *)buf + done, &piece, off + done, checks);
		if (n < 0)
			return n;
		if (n)
			nr_read = done + (size_t)n;
		for (size_t i = 0; i < blocks_of(piece); i++)
			if (checks[i].state > BLOCK_EMPTY)
				found(ctx, ino, (off + done) / BLOCK_SIZE + i, checks[i].state);
	}
	return (ssize_t)nr_read;
}
