/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "common/table.h"

enum { KEYS = 5000, TIMES = 3 };

static struct table_link links[TIMES][KEYS];

static void fill(struct table *t, uint64_t stride)
{
	for (size_t i = 0; i < TIMES; i++)
		for (size_t k = 0; k < KEYS; k++)
			table_add(t, &links[i][k], k * stride);
}

static bool is_in_order(const struct table *t, size_t k, uint64_t key)
{
	const struct table_link *link = table_find(t, key);

	for (size_t i = 0; i < TIMES; i++, link = table_next(link))
		if (link != &links[i][k])
			return false;
	return !link;
}

Test(table, records_of_one_key_keep_their_order_while_it_grows_and_shrinks)
{
	struct table t = { 0 };
	bool good = true;

	cr_assert_null(table_find(&t, 0));
	fill(&t, 1);
	cr_assert_eq(t.nr, TIMES * KEYS);
	for (size_t k = 0; k < KEYS; k++) {
		good &= is_in_order(&t, k, k);
		for (size_t i = 0; i < TIMES; i++)
			table_remove(&t, &links[(i + k) % TIMES][k]);
		good &= !table_find(&t, k);
	}
	cr_assert(good);
	cr_assert_eq(t.nr, 0);
	cr_assert_lt(t.nr_others, 10, "the buckets are given back");
	table_release(&t);
}

Test(table, keys_with_a_pattern_are_spread)
{
	for (unsigned shift = 0; shift < 50; shift++) {
		struct table t = { 0 };
		size_t longest = 0;

		fill(&t, UINT64_C(1) << shift);
		for (size_t k = 0; k < KEYS; k++) {
			size_t len = 0;

			for (const struct table_link *link = &links[0][k]; link; link = link->next)
				len++;
			longest = len > longest ? len : longest;
		}
		cr_assert_leq(longest, 12 * TIMES, "shift %u", shift);
		table_release(&t);
	}
}

static size_t nr_drained;

static void count_and_free(void *record)
{
	nr_drained++;
	free(record);
}

Test(table, drained)
{
	struct table t = { 0 };

	for (uint64_t key = 0; key < 100; key++)
		table_add(&t, malloc(sizeof(struct table_link)), key);
	table_drain(&t, count_and_free);
	cr_assert_eq(nr_drained, 100);
	cr_assert_null(table_find(&t, 1));
}
