/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/map_gaps.h"

#include <errno.h>
#include <sys/param.h>

#include "cfsd/store/checksum.h"
#include "cfsd/store/store_repair.h"
#include "common/array.h"
#include "fs/ops/content.h"

struct search {
	struct store *store;
	const struct checksums *checksums;
	uint64_t ino, sum_of_zeros;
	uint64_t kept; /* No move has taken bytes before this offset. */
	bool needs_sums; /* bytes without a checksum may be old ones that a row hid */
	bool has_damage;
	struct map_ranges *lost;
};

static int add_range(struct map_ranges *all, uint64_t off, uint64_t end)
{
	struct map_range *last = all->nr ? &all->v[all->nr - 1] : NULL;

	if (last)
		off = MAX(off, last->end);
	if (off >= end)
		return 0;
	all->bytes += end - off;
	if (!last || last->end < off)
		return ARRAY_ADD(all->v, all->nr, ((struct map_range){ off, end }));
	last->end = end;
	return 0;
}

static int add_without_holes(const struct fs_view *view, const struct inode *in, uint64_t off,
			     uint64_t end, struct map_ranges *gaps)
{
	int r = 0;

	for (uint64_t hole = end; !r && off < MIN(end, in->size); off = hole) {
		r = blocks_seek(view, in, off, false, &off);
		if (!r)
			r = blocks_seek(view, in, off, true, &hole);
		if (!r)
			r = add_range(gaps, off, MIN(hole, end));
	}
	return r == -ENXIO ? 0 : r;
}

static int list_gaps(const struct fs_view *view, const struct inode *in,
		     const struct map_survey *sv, struct map_ranges *gaps)
{
	uint64_t at = in->layout == INODE_HEAD ? CONTENT_HEAD : 0;
	int r = 0;

	for (size_t i = 0; !r && i < sv->nr_rows; i++) {
		r = add_without_holes(view, in, at, sv->rows[i].off, gaps);
		at = MAX(at, sv->rows[i].end);
	}
	return r < 0 ? r : add_without_holes(view, in, at, in->size, gaps);
}

/* If IN is hidden, takes the bytes that no snapshot reads out of RANGES. */
static int drop_unused(const struct hidden_use *use, const struct inode *in,
		       struct map_ranges *ranges)
{
	size_t at = hidden_use_first(use, in->ino);
	MAP_RANGES(all);
	int r = 0;

	if (!(in->flags & INODE_HIDDEN))
		return 0;
	all = *ranges;
	*ranges = (struct map_ranges){ 0 };
	for (size_t i = 0; !r && i < all.nr && at < use->nr && use->v[at].ino == in->ino;) {
		const struct used_range *used = &use->v[at];

		r = add_range(ranges, MAX(all.v[i].off, used->off), MIN(all.v[i].end, used->end));
		if (all.v[i].end < used->end)
			i++;
		else
			at++;
	}
	return r;
}

/* ---- what the backing file lacks ---- */

/* The recovery would take a short file for one whose last writes were not synced. */
static bool is_left_to_healing(const struct search *s, uint64_t off, uint64_t end)
{
	return store_repair_is_exact(store_view(s->store)) &&
	       lengths_lacks(store_lengths(s->store), s->ino, off, end);
}

/* A move that has taken a part of the block at OFF has left zeros in it, and no hole. */
static int search_edge(struct search *s, uint64_t off)
{
	const uint64_t block = off / BLOCK_SIZE;
	struct checksum_row row;
	uint8_t bytes[BLOCK_SIZE];
	int r = checksum_row_load(s->checksums, s->ino, block / CHUNK_BLOCKS, &row);
	const uint64_t sum = row.sums[block % CHUNK_BLOCKS];

	if (r < 0 || !checksum_is_real(sum) ||
	    checksums_read_raw(s->checksums, s->ino, block, 1, bytes) < 0 ||
	    bytes[off % BLOCK_SIZE] || checksum_of(bytes) == sum)
		return r;
	s->has_damage = true;
	r = checksums_mark_damaged(s->checksums, s->ino, row.chunk,
				   UINT64_C(1) << block % CHUNK_BLOCKS);
	return MIN(r, 0);
}

/* OFF..END lies in one chunk, and the disk has all of it or, with IS_ABSENT, none. */
static int search_chunk(struct search *s, uint64_t off, uint64_t end, bool is_absent)
{
	struct checksum_row row;
	uint64_t damaged = 0;
	int r = checksum_row_load(s->checksums, s->ino, off / CHUNK_SIZE, &row);

	for (uint64_t next; !r && off < end; off = next) {
		const size_t index = off / BLOCK_SIZE % CHUNK_BLOCKS;
		const uint64_t sum = row.sums[index];

		next = MIN(blocks_of(off + 1) * BLOCK_SIZE, end);
		if (sum == CHECKSUM_NONE)
			r = add_range(s->lost, off, next);
		else if (is_absent && !(off % BLOCK_SIZE) && checksum_is_real(sum) &&
			 sum != s->sum_of_zeros && !is_left_to_healing(s, off, next))
			damaged |= UINT64_C(1) << index;
	}
	if (!r && damaged)
		r = checksums_mark_damaged(s->checksums, s->ino, row.chunk, damaged);
	s->has_damage |= damaged != 0;
	return MIN(r, 0);
}

static int search_disk(struct search *s, uint64_t off, uint64_t end)
{
	struct data *d = store_data(s->store);
	int r = 0;

	for (bool is_absent = true; !r && off < end; is_absent = !is_absent) {
		uint64_t until = is_absent ? end : off;

		r = d->ops->seek(d, s->ino, off, !is_absent, &until);
		r = r == -ENXIO ? 0 : r;
		until = MIN(until, end);
		if (!r && !is_absent && until > MAX(off, s->kept))
			r = search_edge(s, MAX(off, s->kept)) ?: search_edge(s, until - 1);
		for (uint64_t next; !r && off < until && (is_absent || s->needs_sums); off = next) {
			next = MIN((off / CHUNK_SIZE + 1) * CHUNK_SIZE, until);
			r = search_chunk(s, off, next, is_absent);
		}
		off = until;
	}
	return r;
}

static int search_gap(struct search *s, struct map_range gap)
{
	struct map_range cut;
	int r = 0;

	while (!r && gap.off < gap.end &&
	       trims_find(s->checksums->trims, s->ino, gap.off, &cut.off, &cut.end) &&
	       cut.off < gap.end) {
		r = search_disk(s, gap.off, cut.off);
		if (!r)
			r = add_range(s->lost, MAX(cut.off, gap.off), MIN(cut.end, gap.end));
		gap.off = cut.end;
	}
	return r < 0 ? r : search_disk(s, gap.off, gap.end);
}

/* ---- what it has, and may not count ---- */

/* A row that began or ended inside a block has left zeros in it. */
static struct map_range add_zeros_around(const struct search *s, struct map_range range,
					 struct map_range gap)
{
	uint8_t before[BLOCK_SIZE] = { 0 }, behind[BLOCK_SIZE] = { 0 };
	size_t len = (size_t)MIN(range.off - gap.off, BLOCK_SIZE);

	/* What cannot be read counts as zeros. */
	store_read(s->store, s->ino, before, len, range.off - len);
	store_read(s->store, s->ino, behind, BLOCK_SIZE, range.end);
	while (len && !before[--len])
		range.off--;
	for (size_t i = 0; i < BLOCK_SIZE && range.end < gap.end && !behind[i]; i++)
		range.end++;
	return range;
}

/* Makes s->lost the ABSENT ranges with their edges, and all gaps within DOUBTED. */
static int widen(struct search *s, const struct map_ranges *gaps, const struct map_ranges *absent,
		 struct map_range doubted)
{
	int r = 0;

	s->lost->nr = s->lost->bytes = 0;
	for (size_t i = 0, at = 0; !r && i < gaps->nr; i++) {
		const struct map_range gap = gaps->v[i];
		const struct map_range part = { MAX(gap.off, doubted.off),
						MIN(gap.end, doubted.end) };

		for (; !r && at < absent->nr && absent->v[at].off < gap.end; at++) {
			const struct map_range range = add_zeros_around(s, absent->v[at], gap);

			if (part.off < range.off)
				r = add_range(s->lost, part.off, part.end);
			if (!r)
				r = add_range(s->lost, range.off, range.end);
		}
		if (!r)
			r = add_range(s->lost, part.off, part.end);
	}
	return r;
}

/* The head tells how many bytes the lost rows had. The doubt grows until it explains them. */
int map_gaps_find_lost(struct store *store, const struct inode *in, const struct map_survey *sv,
		       const struct hidden_use *use, struct map_ranges *lost)
{
	static const uint8_t zeros[BLOCK_SIZE];
	const uint64_t kept = in->flags & INODE_PACKED ? 0 : object_sizes()->kept;
	const struct map_range doubts[] = { { 0, 0 }, { kept, sv->head.end }, { 0, sv->head.end } };
	const uint64_t missed = sv->head.bytes - MIN(sv->bytes, sv->head.bytes);
	MAP_RANGES(absent);
	MAP_RANGES(gaps);
	struct search s = { .store = store,
			    .checksums = store_checksums(store),
			    .ino = in->ino,
			    .sum_of_zeros = checksum_of(zeros),
			    .kept = kept,
			    .needs_sums = !sv->fits_head,
			    .lost = &absent };
	int r = list_gaps(store_view(store), in, sv, &gaps);

	/* Rows that the head misses may have been in the unused parts too. */
	if (!r && !missed)
		r = drop_unused(use, in, &gaps);
	for (size_t i = 0; !r && i < gaps.nr; i++)
		r = search_gap(&s, gaps.v[i]);
	s.lost = lost;
	if (absent.bytes == missed) {
		*lost = absent;
		absent.v = NULL;
	} else {
		for (size_t i = 0;
		     !r && i < sizeof(doubts) / sizeof(doubts[0]) && (!i || lost->bytes < missed);
		     i++)
			r = widen(&s, &gaps, &absent, doubts[i]);
	}
	if (!r)
		r = drop_unused(use, in, lost);
	return r < 0 ? r : s.has_damage;
}
