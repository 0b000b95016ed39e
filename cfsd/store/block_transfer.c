/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/block_transfer.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/store/damage.h"
#include "common/bytes.h"
#include "common/cleanup.h"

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

int transfer_list_known(struct store *s, uint64_t ino, uint64_t first, size_t nr,
			struct wire_writer *out)
{
	_cleanup_free_ uint64_t *sums = calloc(nr, sizeof(*sums));
	int r = sums ? checksums_get(store_checksums(s), ino, first, nr, sums) : -ENOMEM;

	while (!r && nr && sums[nr - 1] == CHECKSUM_NONE)
		nr--;
	for (size_t i = 0; !r && i < nr; i++) {
		uint8_t le[8];

		put_le64(le, sums[i]);
		r = wire_put_bytes(out, le, sizeof(le));
	}
	return r;
}

/* ---- the sender ---- */

struct builder {
	struct store *store;
	uint64_t ino, first;
	uint8_t *kinds, *sums, *data;
	size_t nr, nr_read, nr_data;
};

static void add_block(struct builder *b, enum transfer_kind kind, uint64_t sum)
{
	b->kinds[b->nr] = (uint8_t)kind;
	put_le64(b->sums + 8 * b->nr++, sum);
}

/* Reads the next NR blocks, and keeps the bytes of those that have any. */
static int add_read_blocks(struct builder *b, size_t nr)
{
	struct block_check checks[TRANSFER_READ_MAX];
	uint8_t *bytes = b->data + b->nr_data * BLOCK_SIZE;
	int r = store_read_blocks(b->store, b->ino, b->first + b->nr, nr, bytes, checks);

	for (size_t i = 0; !r && i < nr; i++, bytes += BLOCK_SIZE) {
		uint64_t sum = checks[i].state == BLOCK_GOOD ? checks[i].sum : CHECKSUM_NONE;
		uint8_t *place = b->data + b->nr_data * BLOCK_SIZE;

		if (checks[i].state >= BLOCK_CUT) {
			add_block(b, TRANSFER_DAMAGED, CHECKSUM_BAD);
		} else if (data_is_zero(bytes, BLOCK_SIZE)) {
			add_block(b, TRANSFER_ZEROS, sum);
		} else {
			if (place != bytes)
				memcpy(place, bytes, BLOCK_SIZE);
			b->nr_data++;
			add_block(b, TRANSFER_DATA, sum);
		}
	}
	b->nr_read += nr;
	return r;
}

static bool is_known(const uint64_t *ours, struct wire_blob known, size_t index)
{
	return checksum_is_real(ours[index]) && ours[index] == sum_at(known, index);
}

int transfer_build(struct store *s, size_t nr, struct wire_blob known, struct wire_writer *out,
		   struct transfer *t)
{
	_cleanup_free_ uint64_t *ours = calloc(nr, sizeof(*ours));
	struct builder b = { .store = s, .ino = t->ino, .first = t->first };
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
		    (sum != CHECKSUM_NONE && sum != checksum_of(data + at)))
			return false;
		at += BLOCK_SIZE;
	}
	return at == t->data.len;
}

int transfer_install(struct store *s, const struct transfer *t, uint64_t size, bool is_new,
		     transfer_written_fn *written, void *ctx)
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
		if (kinds[i] == TRANSFER_SAME)
			continue;
		if (kinds[i] == TRANSFER_DATA) {
			size_t len = (size_t)MIN(run * BLOCK_SIZE, size - MIN(off, size));

			r = d->ops->write(d, t->ino, data, len, off);
			if (!r)
				r = written(ctx, off, data, len);
			data += run * BLOCK_SIZE;
		} else if (!is_new) {
			r = d->ops->punch(d, t->ino, off, run * BLOCK_SIZE);
		}
		if (!r)
			r = checksums_put(store_checksums(s), t->ino, t->first + i, run, sums + i);
		for (size_t k = 0; kinds[i] == TRANSFER_DAMAGED && k < run; k++)
			damage_note(store_damage(s), t->ino, t->first + i + k, BLOCK_BAD);
	}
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
