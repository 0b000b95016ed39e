/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/ranges.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/array.h"
#include "common/text_file.h"

void ranges_release(struct ranges *r)
{
	free(r->v);
	*r = (struct ranges){ 0 };
}

static void append(struct ranges *r, uint64_t start, uint64_t end)
{
	if (r->nr && r->v[r->nr - 1].end >= start) {
		if (r->v[r->nr - 1].end < end)
			r->v[r->nr - 1].end = end;
		return;
	}
	if (ARRAY_ADD(r->v, r->nr, (struct range){ start, end }))
		r->err = -ENOMEM;
}

void ranges_add(struct ranges *r, uint64_t start, uint64_t end)
{
	struct range one = { start, end };

	if (start >= end)
		return;
	if (!r->nr || r->v[r->nr - 1].start <= start)
		append(r, start, end);
	else
		ranges_unite(r, &(struct ranges){ .v = &one, .nr = 1 });
}

/* The I-th of all starts and ends. An address is in the set if an odd number lie at or below it. */
static uint64_t edge(const struct ranges *r, size_t i)
{
	if (i >= 2 * r->nr)
		return UINT64_MAX;
	return i % 2 ? r->v[i / 2].end : r->v[i / 2].start;
}

enum { ONLY_FIRST = 1 << 1, ONLY_SECOND = 1 << 2, BOTH = 1 << 3 };

static void combine(struct ranges *a, const struct ranges *b, unsigned keep)
{
	struct ranges out = { .err = a->err ? a->err : b->err };
	size_t i = 0, k = 0;
	uint64_t at = 0;

	while (i < 2 * a->nr || k < 2 * b->nr) {
		uint64_t next = edge(a, i) < edge(b, k) ? edge(a, i) : edge(b, k);

		if (keep >> (i % 2 + 2 * (k % 2)) & 1)
			append(&out, at, next);
		i += i < 2 * a->nr && edge(a, i) == next;
		k += k < 2 * b->nr && edge(b, k) == next;
		at = next;
	}
	ranges_release(a);
	*a = out;
}

void ranges_unite(struct ranges *r, const struct ranges *other)
{
	combine(r, other, ONLY_FIRST | ONLY_SECOND | BOTH);
}

void ranges_intersect(struct ranges *r, const struct ranges *other)
{
	combine(r, other, BOTH);
}

void ranges_subtract(struct ranges *r, const struct ranges *other)
{
	combine(r, other, ONLY_FIRST);
}

uint64_t ranges_bytes(const struct ranges *r)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < r->nr; i++)
		sum += r->v[i].end - r->v[i].start;
	return sum;
}

size_t ranges_find(const struct ranges *r, uint64_t address)
{
	size_t low = 0, high = r->nr;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (r->v[middle].end > address)
			high = middle;
		else
			low = middle + 1;
	}
	return low;
}

bool ranges_contain(const struct ranges *r, uint64_t address)
{
	size_t i = ranges_find(r, address);

	return i < r->nr && r->v[i].start <= address;
}

/* ---- tables ---- */

struct record {
	uint64_t pid, start, end;
};

void range_table_release(struct range_table *t)
{
	for (size_t i = 0; i < t->nr; i++)
		ranges_release(&t->rows[i].ranges);
	free(t->rows);
	*t = (struct range_table){ 0 };
}

static struct ranges *find_row(const struct range_table *t, uint32_t pid)
{
	for (size_t i = t->nr; i-- > 0;)
		if (t->rows[i].pid == pid)
			return &t->rows[i].ranges;
	return NULL;
}

const struct ranges *range_table_get(const struct range_table *t, uint32_t pid)
{
	static const struct ranges none;
	const struct ranges *r = find_row(t, pid);

	return r ? r : &none;
}

static struct ranges *make_row(struct range_table *t, uint32_t pid)
{
	struct ranges *r = find_row(t, pid);

	if (r || ARRAY_ADD(t->rows, t->nr, (struct range_row){ .pid = pid }))
		return r;
	return &t->rows[t->nr - 1].ranges;
}

int range_table_add(struct range_table *t, uint32_t pid, const struct ranges *r)
{
	struct ranges *row = make_row(t, pid);

	if (!row)
		return -ENOMEM;
	ranges_unite(row, r);
	return row->err;
}

static int add_record(struct range_table *t, const struct record *rec)
{
	struct ranges *row;

	if (rec->pid > INT32_MAX || rec->start >= rec->end)
		return -EBADMSG;
	row = make_row(t, (uint32_t)rec->pid);
	if (!row)
		return -ENOMEM;
	ranges_add(row, rec->start, rec->end);
	return row->err;
}

int range_table_read(struct range_table *t, const char *dir, const char *name)
{
	FILE *f = fopen(PATH_JOIN(dir, name), "re");
	struct record rec;
	int r = 0;

	if (!f)
		return -errno;
	while (!r && !feof(f)) {
		size_t len = fread(&rec, 1, sizeof(rec), f);

		if (ferror(f))
			r = -EIO;
		else if (len)
			r = len == sizeof(rec) ? add_record(t, &rec) : -EBADMSG;
	}
	fclose(f);
	return r;
}

int range_table_write(const struct range_table *t, const char *dir, const char *name)
{
	FILE *f = fopen(PATH_JOIN(dir, name), "we");
	int r = 0;

	if (!f)
		return -errno;
	for (size_t i = 0; i < t->nr; i++) {
		const struct range_row *row = &t->rows[i];

		for (size_t k = 0; k < row->ranges.nr && !r; k++) {
			struct record rec = { row->pid, row->ranges.v[k].start,
					      row->ranges.v[k].end };

			if (fwrite(&rec, sizeof(rec), 1, f) != 1)
				r = -errno;
		}
	}
	return fclose(f) && !r ? -errno : r;
}
