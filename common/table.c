/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Linear hashing (Litwin, 1980): each new bucket takes half of the records of the one whose number lacks its highest bit. */
#include "common/table.h"

#include <stdbool.h>
#include <stdlib.h>

enum { OTHERS_MIN = 4, NEIGHBOURS_LOG2 = 3 };

/* Numbers that follow each other, as those of inodes do, get buckets in one line of the processor's cache. */
static uint64_t hash_of(uint64_t key)
{
	uint64_t h = (key >> NEIGHBOURS_LOG2) * UINT64_C(0x9e3779b97f4a7c15);

	h = (h ^ h >> 32) * UINT64_C(0x9e3779b97f4a7c15);
	return (h >> 32) + key;
}

static size_t row_of(size_t n)
{
	return (size_t)(63 - __builtin_clzll(n));
}

static size_t highest_bit(size_t n)
{
	return n ? (size_t)1 << row_of(n) : 0;
}

static size_t number_of(const struct table *t, uint64_t key)
{
	size_t high = highest_bit(t->nr_others), n = high ? hash_of(key) & (2 * high - 1) : 0;

	return n > t->nr_others ? n - high : n;
}

static struct table_link **bucket(struct table *t, size_t n)
{
	return n ? &t->rows[row_of(n)][n - highest_bit(n)] : &t->first;
}

static struct table_link **end_of(struct table_link **at)
{
	while (*at)
		at = &(*at)->next;
	return at;
}

/* The row that begins with bucket N. */
static bool add_row(struct table *t, size_t n)
{
	struct table_link ***rows = reallocarray(t->rows, row_of(n) + 1, sizeof(*rows));

	if (!rows)
		return false;
	t->rows = rows;
	rows[row_of(n)] = reallocarray(NULL, n, sizeof(**rows));
	return rows[row_of(n)];
}

static void split(struct table *t)
{
	struct table_link **from, **to;
	size_t n = t->nr_others + 1;

	if (n == highest_bit(n) && !add_row(t, n))
		return;
	t->nr_others = n;
	to = bucket(t, n);
	for (from = bucket(t, n - highest_bit(n)); *from;) {
		if (number_of(t, (*from)->key) != n) {
			from = &(*from)->next;
			continue;
		}
		*to = *from;
		to = &(*to)->next;
		*from = *to;
	}
	*to = NULL;
}

static void merge(struct table *t)
{
	size_t n = t->nr_others--;

	*end_of(bucket(t, n - highest_bit(n))) = *bucket(t, n);
	if (n == highest_bit(n))
		free(t->rows[row_of(n)]);
}

void table_add(struct table *t, struct table_link *link, uint64_t key)
{
	*link = (struct table_link){ .key = key };
	*end_of(bucket(t, number_of(t, key))) = link;
	if (++t->nr > t->nr_others + 1)
		split(t);
}

void table_remove(struct table *t, struct table_link *link)
{
	struct table_link **at = bucket(t, number_of(t, link->key));

	while (*at != link)
		at = &(*at)->next;
	*at = link->next;
	t->nr--;
	while (t->nr_others > 2 * t->nr + OTHERS_MIN)
		merge(t);
}

static void *first_with(struct table_link *link, uint64_t key)
{
	while (link && link->key != key)
		link = link->next;
	return link;
}

void *table_find(const struct table *t, uint64_t key)
{
	size_t n = number_of(t, key);

	return first_with(n ? t->rows[row_of(n)][n - highest_bit(n)] : t->first, key);
}

void *table_next(const struct table_link *link)
{
	return first_with(link->next, link->key);
}

void table_release(struct table *t)
{
	for (size_t n = 1; n <= t->nr_others; n *= 2)
		free(t->rows[row_of(n)]);
	free(t->rows);
	*t = (struct table){ 0 };
}

void table_drain(struct table *t, void (*fn)(void *record))
{
	for (size_t n = 0; n <= t->nr_others; n++) {
		for (struct table_link *link = *bucket(t, n), *next; link; link = next) {
			next = link->next;
			fn(link);
		}
	}
	table_release(t);
}
