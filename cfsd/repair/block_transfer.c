/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/block_transfer.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/store/damage.h"
#include "cfsd/store/dirty.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "fs/inode/inode.h"

/* Blocks that one job reads. Other filesystems' syncs wait for the same workers. */
enum { LIST_READ_MAX = 1024 };

static uint64_t sum_at(struct wire_blob sums, size_t index)
{
	return 8 * index + 8 <= sums.len ? get_le64((const uint8_t *)sums.p + 8 * index) :
					   CHECKSUM_NONE;
}

uint64_t transfer_sum(const struct transfer *t, size_t index)
{
	return sum_at(t->sums, index);
}

/* ---- the request ---- */

bool transfer_can_update(struct store *s, uint64_t ino)
{
	uint64_t length = 0;

	return data_length(store_data(s), ino, &length) == 0 && length &&
	       !lengths_lacks(store_lengths(s), ino, 0, UINT64_MAX);
}

/* A block that cannot be read counts as unknown, and so gets written again. */
static uint64_t hash_block(const struct checksums *c, uint64_t ino, uint64_t block)
{
	uint8_t bytes[BLOCK_SIZE];

	return checksums_read_raw(c, ino, block, 1, bytes) < 0 ? CHECKSUM_NONE : checksum_of(bytes);
}

/* Lists NR more blocks, at most a chunk. Returns how many it has read. */
static int list_some(const struct checksums *c, uint64_t ino, size_t nr, struct known_sums *k)
{
	uint8_t *out = wire_reserve(&k->sums, 8 * nr);
	uint64_t sums[CHUNK_BLOCKS];
	int r = out ? checksums_get(c, ino, k->end, nr, sums) : -ENOMEM, nr_read = 0;

	for (size_t i = 0; !r && i < nr; i++) {
		bool is_real = checksum_is_real(sums[i]);

		put_le64(out + 8 * i, is_real ? sums[i] : hash_block(c, ino, k->end + i));
		nr_read += !is_real;
	}
	k->end += nr;
	return r < 0 ? r : nr_read;
}

int transfer_list_known(struct store *s, uint64_t ino, uint64_t first, struct known_sums *k)
{
	const struct checksums c = { .meta = store_meta(s),
				     .data = store_data(s),
				     .generation = store_checksums(s)->generation };
	uint64_t length = 0, end;
	int r = data_length(c.data, ino, &length);

	end = MIN(first + TRANSFER_BLOCKS_MAX, blocks_of(MIN(length, INODE_SIZE_MAX)));
	k->first = k->end = first;
	k->sums.len = 0;
	for (int nr_read = 0; r >= 0 && k->end < end && nr_read < LIST_READ_MAX; nr_read += r)
		r = list_some(&c, ino, (size_t)MIN(CHUNK_BLOCKS, end - k->end), k);
	if (k->end >= end)
		k->end = first + TRANSFER_BLOCKS_MAX;
	return MIN(r, 0);
}

bool transfer_get_known(const struct known_sums *k, uint64_t first, uint32_t *ret_nr,
			struct wire_blob *ret_known)
{
	uint64_t skip = 8 * (first - k->first);

	if (first >= k->end)
		return false;
	*ret_nr = (uint32_t)(k->end - first);
	*ret_known = (struct wire_blob){ 0 };
	if (skip < k->sums.len)
		*ret_known = (struct wire_blob){ k->sums.buf + skip,
						 (uint32_t)(k->sums.len - skip) };
	return true;
}

/* ---- the sender ---- */

struct builder {
	struct store *store;
	uint64_t ino, first;
	struct wire_blob known;
	uint8_t *kinds, *sums, *data;
	size_t nr, nr_read, nr_data;
	bool tells_sums, sends_bad_bytes;
};

static void add_block(struct builder *b, enum transfer_kind kind, uint64_t sum)
{
	b->kinds[b->nr] = (uint8_t)kind;
	put_le64(b->sums + 8 * b->nr++, sum);
}

/* Does the metadata say that the backing file has nothing in this block? */
static bool is_hole(struct store *s, uint64_t ino, uint64_t block)
{
	uint64_t off = block * BLOCK_SIZE, hole = 0;
	struct inode in;

	if (inode_load_stored(store_view(s), ino, &in) < 0)
		return false;
	if (!block && in.layout == INODE_HEAD)
		return true;
	return in.nr_holes && !blocks_seek(store_view(s), &in, off, true, &hole) && hole == off;
}

static void add_damaged_block(struct builder *b, uint64_t stored)
{
	if (checksum_is_real(stored) && stored == sum_at(b->known, b->nr))
		add_block(b, TRANSFER_SAME, stored);
	else if (stored == CHECKSUM_NONE && is_hole(b->store, b->ino, b->first + b->nr))
		add_block(b, TRANSFER_ZEROS, CHECKSUM_NONE);
	else
		add_block(b, TRANSFER_DAMAGED,
			  b->tells_sums && checksum_is_real(stored) ? stored : CHECKSUM_BAD);
}

static void add_bytes(struct builder *b, uint64_t sum, const uint8_t *bytes)
{
	uint8_t *place = b->data + b->nr_data++ * BLOCK_SIZE;

	if (place != bytes)
		memcpy(place, bytes, BLOCK_SIZE);
	add_block(b, TRANSFER_DATA, sum);
}

static void add_read_block(struct builder *b, const struct block_check *check, const uint8_t *bytes)
{
	uint64_t sum = check->is_unconfirmed ? CHECKSUM_UNCERTAIN : CHECKSUM_NONE;

	if (check->state == BLOCK_GOOD)
		sum = check->sum;
	if (check->sum == sum_at(b->known, b->nr))
		add_block(b, TRANSFER_SAME, sum);
	else if (data_is_zero(bytes, BLOCK_SIZE))
		add_block(b, TRANSFER_ZEROS, sum);
	else
		add_bytes(b, sum, bytes);
}

/* An error only leaves them unconfirmed, and must not keep a failing replica from being copied. */
static void confirm_sums(const struct builder *b, size_t nr, const struct block_check *checks,
			 const uint64_t *stored)
{
	for (size_t i = 0, end; i < nr; i = end + 1) {
		for (end = i;
		     end < nr && checks[end].state == BLOCK_GOOD && checks[end].is_unconfirmed;)
			end++;
		if (end > i)
			checksums_put(store_checksums(b->store), b->ino, b->first + b->nr + i,
				      end - i, stored + i);
	}
}

/* Reads the next NR blocks, and keeps the bytes that the receiver needs. */
static int add_read_blocks(struct builder *b, size_t nr)
{
	struct block_check checks[TRANSFER_READ_MAX];
	uint64_t stored[TRANSFER_READ_MAX];
	uint8_t *bytes = b->data + b->nr_data * BLOCK_SIZE;
	int r = store_read_blocks(b->store, b->ino, b->first + b->nr, nr, bytes, checks);

	if (!r)
		r = checksums_get_stored(store_checksums(b->store), b->ino, b->first + b->nr, nr,
					 stored);
	if (r)
		return r;
	confirm_sums(b, nr, checks, stored);
	for (size_t i = 0; i < nr; i++) {
		if (stored[i] == CHECKSUM_BAD && b->sends_bad_bytes)
			add_bytes(b, CHECKSUM_BAD, bytes + i * BLOCK_SIZE);
		else if (checks[i].state >= BLOCK_CUT)
			add_damaged_block(b, stored[i]);
		else
			add_read_block(b, &checks[i], bytes + i * BLOCK_SIZE);
	}
	b->nr_read += nr;
	return 0;
}

static bool is_known(const uint64_t *ours, struct wire_blob known, size_t index)
{
	return checksum_is_real(ours[index]) && ours[index] == sum_at(known, index);
}

int transfer_build(struct store *s, size_t nr, struct wire_blob known, struct wire_writer *out,
		   struct transfer *t)
{
	_cleanup_free_ uint64_t *ours = calloc(nr, sizeof(*ours));
	struct builder b = { .store = s,
			     .ino = t->ino,
			     .first = t->first,
			     .known = known,
			     .tells_sums = t->has_damaged_sums,
			     .sends_bad_bytes = t->has_bad_bytes };
	int r;

	b.kinds = wire_reserve(out, 9 * nr + MIN(nr, TRANSFER_READ_MAX) * BLOCK_SIZE);
	if (!ours || !b.kinds)
		return -ENOMEM;
	b.sums = b.kinds + nr;
	b.data = b.sums + 8 * nr;
	r = checksums_get(store_checksums(s), t->ino, t->first, MIN(nr, known.len / 8), ours);
	while (!r && b.nr < nr && b.nr_read < TRANSFER_READ_MAX) {
		size_t run = 0;

		while (b.nr + run < nr && b.nr_read + run < TRANSFER_READ_MAX &&
		       !is_known(ours, known, b.nr + run))
			run++;
		if (run)
			r = add_read_blocks(&b, run);
		else
			add_block(&b, TRANSFER_SAME, ours[b.nr]);
	}
	t->kinds = (struct wire_blob){ b.kinds, (uint32_t)b.nr };
	t->sums = (struct wire_blob){ b.sums, (uint32_t)(8 * b.nr) };
	t->data = (struct wire_blob){ b.data, (uint32_t)(b.nr_data * BLOCK_SIZE) };
	return r;
}

struct block_place {
	uint64_t ino, end;
};

static int is_marked(void *ctx, uint64_t ino, uint64_t from)
{
	const struct block_place *block = ctx;

	return ino == block->ino && from < block->end;
}

static uint64_t own_sum(struct store *s, uint64_t ino, uint64_t block, const uint8_t *bytes)
{
	struct block_place place = { ino, (block + 1) * BLOCK_SIZE };
	struct block_check check;
	struct checksum_row row;

	if (checksum_row_load(store_checksums(s), ino, block / CHUNK_BLOCKS, &row) < 0)
		return CHECKSUM_NONE;
	check = checksum_check(store_checksums(s), &row, block * BLOCK_SIZE, bytes);
	if (check.state == BLOCK_GOOD)
		return check.sum;
	if (check.state > BLOCK_UNCERTAIN ||
	    (check.state == BLOCK_UNCERTAIN && !dirty_walk(store_dirty(s), is_marked, &place)))
		return CHECKSUM_NONE;
	return CHECKSUM_UNCERTAIN;
}

int transfer_build_unchecked(struct store *s, size_t nr, bool with_sums, struct wire_writer *out,
			     struct transfer *t)
{
	uint8_t *p = wire_reserve(out, nr * (9 + BLOCK_SIZE));
	ssize_t n = p ? checksums_read_raw(store_checksums(s), t->ino, t->first, nr, p + 9 * nr) :
			-ENOMEM;

	if (n < 0)
		return (int)n;
	memset(p, TRANSFER_DATA, nr);
	for (size_t i = 0; i < nr; i++)
		put_le64(p + nr + 8 * i,
			 with_sums ? own_sum(s, t->ino, t->first + i, p + 9 * nr + i * BLOCK_SIZE) :
				     CHECKSUM_NONE);
	t->kinds = (struct wire_blob){ p, (uint32_t)nr };
	t->sums = (struct wire_blob){ p + nr, (uint32_t)(8 * nr) };
	t->data = (struct wire_blob){ p + 9 * nr, (uint32_t)(nr * BLOCK_SIZE) };
	return 0;
}

/* ---- the receiver ---- */

bool transfer_is_valid(const struct transfer *t, size_t nr)
{
	const uint8_t *kinds = t->kinds.p, *data = t->data.p;
	size_t at = 0;

	if (t->kinds.len > nr || t->sums.len != 8 * (size_t)t->kinds.len)
		return false;
	for (size_t i = 0; i < t->kinds.len; i++) {
		uint64_t sum = transfer_sum(t, i);

		if (kinds[i] > TRANSFER_DAMAGED)
			return false;
		if (kinds[i] != TRANSFER_DATA)
			continue;
		if (at + BLOCK_SIZE > t->data.len ||
		    (checksum_is_real(sum) && sum != checksum_of(data + at)))
			return false;
		at += BLOCK_SIZE;
	}
	return at == t->data.len;
}

/* Puts into SUMS the checksums of those blocks that match theirs. */
static int keep_good_blocks(struct store *s, uint64_t ino, uint64_t first, size_t nr,
			    uint64_t *sums)
{
	uint8_t bytes[BLOCK_SIZE];
	struct block_check check;

	for (size_t i = 0; i < nr; i++) {
		ssize_t n = checksums_read_blocks(store_checksums(s), ino, first + i, 1, bytes,
						  &check);

		if (n < 0 && n != -EIO)
			return (int)n;
		if (n >= 0 && check.state == BLOCK_GOOD)
			sums[i] = check.sum;
	}
	return 0;
}

/* These blocks were compared by their checksums alone. One that fails its own must not lose it. */
static int keep_sums_of_damage(struct store *s, uint64_t ino, uint64_t first, size_t nr,
			       uint64_t *sums)
{
	const struct checksums *c = store_checksums(s);
	int r = 0;

	for (size_t i = 0; !r && i < nr; i++) {
		uint64_t ours = CHECKSUM_NONE;

		if (!checksum_is_real(sums[i]))
			r = checksums_get(c, ino, first + i, 1, &ours);
		if (checksum_is_real(ours) && hash_block(c, ino, first + i) != ours) {
			sums[i] = ours;
			damage_note(store_damage(s), ino, first + i, BLOCK_BAD);
		}
	}
	return r;
}

/*
 * The block keeps its bytes, which fail its new checksum unless they are the lost ones. A bad
 * sector goes, or it would fail this replica again after every resync.
 */
static int note_if_bad(struct store *s, uint64_t ino, uint64_t block)
{
	uint8_t bytes[BLOCK_SIZE];
	struct block_check check;
	struct data *d = store_data(s);
	int r = 0;

	if (checksums_read_blocks(store_checksums(s), ino, block, 1, bytes, &check) >= 0 &&
	    check.state == BLOCK_GOOD)
		return 0;
	if (d->ops->read(d, ino, bytes, BLOCK_SIZE, block * BLOCK_SIZE) == -EIO)
		r = d->ops->punch(d, ino, block * BLOCK_SIZE, BLOCK_SIZE);
	if (r < 0)
		return r;
	damage_note(store_damage(s), ino, block, BLOCK_BAD);
	r = checksums_mark_damaged(store_checksums(s), ino, block / CHUNK_BLOCKS,
				   UINT64_C(1) << block % CHUNK_BLOCKS);
	return MIN(r, 0);
}

/* A write would take the bytes behind the end of the file for none, and confirm zeros there. */
static int extend_over_damage(struct data *d, uint64_t ino, uint64_t end)
{
	uint64_t length = 0;
	int r = data_length(d, ino, &length);

	return r < 0 || length >= end ? r : d->ops->write(d, ino, "", 1, end - 1);
}

/* The kernel reads a last block before it changes a part of it, so a bad sector must go first. */
static int write_blocks(struct data *d, uint64_t ino, const void *bytes, size_t len, uint64_t off)
{
	int r = d->ops->write(d, ino, bytes, len, off);

	if (r != -EIO || !(len % BLOCK_SIZE))
		return r;
	r = d->ops->punch(d, ino, off + len - len % BLOCK_SIZE, BLOCK_SIZE);
	return r < 0 ? r : d->ops->write(d, ino, bytes, len, off);
}

int transfer_install(struct store *s, const struct transfer *t, uint64_t size,
		     enum transfer_base base, transfer_written_fn *written, void *ctx)
{
	_cleanup_free_ uint64_t *sums = calloc((size_t)t->kinds.len + 1, sizeof(*sums));
	const uint8_t *kinds = t->kinds.p, *data = t->data.p;
	struct data *d = store_data(s);
	int r = sums ? 0 : -ENOMEM;
	size_t run;

	for (size_t i = 0; !r && i < t->kinds.len; i += run) {
		uint64_t off = (t->first + i) * BLOCK_SIZE;

		for (run = 0; i + run < t->kinds.len && kinds[i + run] == kinds[i]; run++)
			sums[i + run] = transfer_sum(t, i + run);
		if (kinds[i] == TRANSFER_DATA) {
			size_t len = (size_t)MIN(run * BLOCK_SIZE, size - MIN(off, size));

			r = write_blocks(d, t->ino, data, len, off);
			if (!r)
				r = written(ctx, off, data, len);
			data += run * BLOCK_SIZE;
		} else if (kinds[i] == TRANSFER_DAMAGED) {
			r = base == TRANSFER_BASE_SAME_STAMP ?
				    keep_good_blocks(s, t->ino, t->first + i, run, sums + i) :
				    0;
		} else if (kinds[i] == TRANSFER_SAME) {
			r = keep_sums_of_damage(s, t->ino, t->first + i, run, sums + i);
		} else if (base != TRANSFER_BASE_NONE) {
			r = d->ops->punch(d, t->ino, off, run * BLOCK_SIZE);
		}
		if (!r)
			r = checksums_put(store_checksums(s), t->ino, t->first + i, run, sums + i);
		for (size_t k = 0; !r && kinds[i] == TRANSFER_DAMAGED && k < run; k++)
			r = note_if_bad(s, t->ino, t->first + i + k);
		if (!r && kinds[i] == TRANSFER_DAMAGED)
			r = extend_over_damage(d, t->ino, MIN(size, off + run * BLOCK_SIZE));
	}
	return r;
}

int transfer_replace_block(struct store *s, uint64_t ino, uint64_t block, const void *bytes,
			   size_t len, uint64_t sum)
{
	struct data *d = store_data(s);
	uint64_t old = CHECKSUM_NONE;
	int r = checksums_get_stored(store_checksums(s), ino, block, 1, &old);
	const bool is_sum_first = checksum_is_real(sum) && old != CHECKSUM_BAD;

	/* If the write fails, the old bytes must fail a confirmed checksum. */
	if (!r && is_sum_first)
		r = checksums_put(store_checksums(s), ino, block, 1, &sum);
	if (!r && len)
		r = write_blocks(d, ino, bytes, len, block * BLOCK_SIZE);
	/* After a power loss, the damage would pass for the unsynced write that has met it. */
	if (!r && old == CHECKSUM_BAD)
		r = d->ops->sync(d, ino);
	return r < 0 || is_sum_first ? r : checksums_put(store_checksums(s), ino, block, 1, &sum);
}

int transfer_doubt_block(struct store *s, uint64_t ino, uint64_t block, const void *bytes,
			 size_t len)
{
	const size_t index = block % CHUNK_BLOCKS;
	struct data *d = store_data(s);
	struct checksum_row row;
	BATCH_SCOPE(b);
	int r = write_blocks(d, ino, bytes, len, block * BLOCK_SIZE) ?: d->ops->sync(d, ino);

	r = r ?: checksum_row_load(store_checksums(s), ino, block / CHUNK_BLOCKS, &row);
	if (r)
		return r;
	checksum_row_set(&row, index, row.sums[index]);
	row.unconfirmed |= UINT64_C(1) << index;
	r = checksum_row_save(store_checksums(s), &row, &b) ?:
							      meta_commit(store_meta(s), &b, false);
	if (!r)
		damage_note(store_damage(s), ino, block, BLOCK_UNCERTAIN);
	return r;
}

/* Clears the checksums from block FIRST up to block LAST, within the chunk of FIRST. */
static int clear_sums(struct store *s, uint64_t ino, uint64_t first, uint64_t last)
{
	static const uint64_t none[CHUNK_BLOCKS];

	last = MIN(last, first - first % CHUNK_BLOCKS + CHUNK_BLOCKS);
	return first < last ? checksums_put(store_checksums(s), ino, first, last - first, none) : 0;
}

int transfer_erase(struct store *s, uint64_t ino, uint64_t first, uint64_t end)
{
	uint64_t off = first * BLOCK_SIZE, last = blocks_of(end);
	struct data *d = store_data(s);
	int r = clear_sums(s, ino, first, last);

	if (!r && end != UINT64_MAX)
		r = clear_sums(s, ino, MAX(first, end / CHUNK_SIZE * CHUNK_BLOCKS), last);
	while (!r && (r = checksums_delete_some(store_meta(s), ino, off, end)) > 0)
		r = 0;
	if (r < 0 || off >= end)
		return r;
	return end == UINT64_MAX ? data_shorten(d, ino, off) :
				   d->ops->punch(d, ino, off, end - off);
}

int transfer_end_file(struct store *s, uint64_t ino, uint64_t size, uint64_t *ret_length)
{
	struct data *d = store_data(s);
	int r = transfer_erase(s, ino, blocks_of(size), UINT64_MAX);

	if (!r)
		r = data_shorten(d, ino, size);
	return r < 0 ? r : data_length(d, ino, ret_length);
}
