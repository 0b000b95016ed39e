/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What is missing is kept as ranges, not as a bit for each piece: so a hole of terabytes costs neither memory nor requests. */
#include "fuse/ops/snap_core.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/array.h"

static int insert(struct snap_core *c, size_t i, struct snap_range r)
{
	if (ARRAY_RESERVE(c->missing, c->nr_missing + 1))
		return -ENOMEM;
	memmove(c->missing + i + 1, c->missing + i, (c->nr_missing++ - i) * sizeof(r));
	c->missing[i] = r;
	return 0;
}

int snap_begin(struct snap_core *c, uint64_t size, uint64_t change)
{
	c->size = size;
	c->first = change;
	return size ? insert(c, 0, (struct snap_range){ 0, size }) : 0;
}

void snap_release(struct snap_core *c)
{
	free(c->missing);
	*c = (struct snap_core){ 0 };
}

struct snap_range snap_tail(uint64_t size)
{
	return (struct snap_range){ size - MIN(size, SNAP_REACH), UINT64_MAX };
}

/* The index of the first missing range that ends behind OFF. */
static size_t find(const struct snap_core *c, uint64_t off)
{
	size_t low = 0, high = c->nr_missing;

	while (low < high) {
		size_t mid = low + (high - low) / 2;

		if (c->missing[mid].end > off)
			high = mid;
		else
			low = mid + 1;
	}
	return low;
}

bool snap_lacks(const struct snap_core *c, struct snap_range r)
{
	size_t i = find(c, r.off);

	return r.off < r.end && (!c->first || (i < c->nr_missing && c->missing[i].off < r.end));
}

struct snap_range snap_next(const struct snap_core *c, struct snap_range r)
{
	struct snap_range gap;

	assert(c->first && snap_lacks(c, r));
	gap = c->missing[find(c, r.off)];
	gap.off = MAX(gap.off, r.off - r.off % SNAP_PIECE);
	if (r.end < gap.end)
		gap.end = MIN(gap.end, roundup(r.end, SNAP_PIECE));
	return gap;
}

int snap_copied(struct snap_core *c, struct snap_range r)
{
	size_t i = find(c, r.off);

	assert(i < c->nr_missing && c->missing[i].off <= r.off && r.end <= c->missing[i].end);
	if (r.end < c->missing[i].end && insert(c, i + 1, (struct snap_range){ r.end, c->missing[i].end }))
		return -ENOMEM;
	c->missing[i].end = r.off;
	if (c->missing[i].off == r.off)
		memmove(c->missing + i, c->missing + i + 1, (--c->nr_missing - i) * sizeof(r));
	return 0;
}

void snap_harmless_at(struct snap_core *c, uint64_t change)
{
	if (c->first && change > c->first && (!c->last || change <= c->last))
		c->nr_harmless++;
}

void snap_harmless(struct snap_core *c)
{
	if (c->first && !c->last)
		c->nr_harmless++;
}

void snap_end(struct snap_core *c, uint64_t change)
{
	assert(!snap_lacks(c, SNAP_ALL));
	c->last = change;
}

bool snap_is_good(const struct snap_core *c)
{
	return c->last && c->last == c->first + c->nr_harmless;
}
