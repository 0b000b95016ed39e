/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A key has one record, which begins as zeros, and an emptied table can be used again. */
#include "common/hash.h"

#include <criterion/criterion.h>
#include <stdint.h>

struct counter {
	unsigned count;
	uint64_t id;
	UT_hash_handle hh;
};

static struct counter *find(struct counter *table, uint64_t id)
{
	return HASH_LOOKUP(table, id, id);
}

static void count(struct counter **table, uint64_t id)
{
	struct counter *c = HASH_LOOKUP_OR_ADD(*table, id, id);

	cr_assert(c && c->id == id);
	c->count++;
}

Test(hash, adds_each_key_once_and_frees_all)
{
	struct counter *table = NULL;

	for (int round = 0; round < 2; round++) {
		cr_assert_null(find(table, 0));
		for (uint64_t i = 0; i < 3000; i++)
			count(&table, i % 1000 << 32);
		cr_assert_eq(HASH_COUNT(table), 1000);
		for (uint64_t i = 0; i < 1000; i++)
			cr_assert_eq(find(table, i << 32)->count, 3);
		cr_assert_null(find(table, 1));
		HASH_FREE_ALL(table);
		cr_assert_null(table);
	}
	HASH_FREE_ALL(table);
}
