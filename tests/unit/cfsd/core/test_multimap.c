/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/core/multimap.h"

#include <criterion/criterion.h>
#include <stdlib.h>

enum { KEYS = 5, OWNERS = 6, MANY = 5000 };

struct record {
	struct multimap_link link;
	uint64_t owner;
	int rank; /* its order within its key; 0: not in the map */
};

static struct multimap map;
static struct record records[KEYS][OWNERS];

static const struct record *find(uint64_t key, uint64_t owner)
{
	unsigned steps = 0;

	MULTIMAP_CANDIDATES(&map, key, owner, const struct record, r) {
		cr_assert_leq(++steps, 2);
		if (r->owner == owner)
			return r;
	}
	return NULL;
}

static void check_key(uint64_t key)
{
	int rank = INT32_MIN, nr = 0;

	MULTIMAP_EACH(&map, key, const struct record, r) {
		cr_assert(r->rank > rank && multimap_key(&r->link, r->owner) == key);
		rank = r->rank;
		nr++;
	}
	for (uint64_t owner = 0; owner < OWNERS; owner++) {
		const struct record *r = &records[key][owner];

		cr_assert_eq(find(key, owner), r->rank ? r : NULL);
		nr -= r->rank != 0;
	}
	cr_assert_eq(nr, 0);
}

Test(multimap, random_changes_keep_keys_and_order)
{
	unsigned seed = 1;

	for (int step = 1; step < 3000; step++) {
		uint64_t key = (unsigned)rand_r(&seed) % KEYS,
			 owner = (unsigned)rand_r(&seed) % OWNERS;
		struct record *r = &records[key][owner], *first = multimap_first(&map, key);

		if (!r->rank) {
			*r = (struct record){ .owner = owner, .rank = step };
			multimap_add(&map, &r->link, key, owner);
		} else if (rand_r(&seed) % 3) {
			multimap_remove(&map, &r->link, owner);
			r->rank = 0;
		} else {
			multimap_move_to_front(&map, &r->link, owner, first->owner);
			r->rank = -step;
		}
		check_key(key);
	}
	multimap_release(&map);
}

Test(multimap, one_of_thousands_is_found_in_two_steps)
{
	static struct record many[MANY];

	for (uint64_t i = 0; i < MANY; i++) {
		many[i].owner = i;
		multimap_add(&map, &many[i].link, 1, i);
	}
	cr_assert_eq(multimap_count(&map), MANY);
	for (uint64_t i = 0; i < MANY; i++)
		cr_assert_eq(find(1, i), &many[i]);
	multimap_release(&map);
}
