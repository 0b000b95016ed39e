/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>

#include "fuse/cache/ahead.h"

struct cost {
	unsigned lookups, stretches, entries;
};

/* A program looks up N names, and finds one in ONE_IN of each stretch useful; 0: none. */
static struct cost look_up(struct ahead *a, unsigned n, unsigned one_in, bool kept)
{
	struct cost cost = { 0 };

	for (unsigned known = 0, entries; n--;) {
		if (known) {
			known--;
			ahead_hit(a);
			continue;
		}
		cost.lookups++;
		entries = ahead_miss(a);
		if (!entries)
			continue;
		ahead_done(a, kept);
		cost.stretches++;
		cost.entries += entries;
		known = one_in && kept ? entries / one_in : 0;
	}
	return cost;
}

Test(ahead, a_path_walk_fetches_nothing)
{
	cr_assert_eq(look_up(&(struct ahead){ 0 }, 3, 1, true).stretches, 0);
}

Test(ahead, who_goes_in_order_seldom_asks)
{
	struct cost cost = look_up(&(struct ahead){ 0 }, 100000, 1, true);

	cr_assert_lt(cost.lookups + cost.stretches, 100000 / 80);
}

Test(ahead, who_goes_at_random_wastes_less_than_he_asks_for)
{
	cr_assert_lt(look_up(&(struct ahead){ 0 }, 100000, 0, true).entries, 100000 / 3);
	cr_assert_lt(look_up(&(struct ahead){ 0 }, 100000, 16, true).entries, 100000 / 3);
}

Test(ahead, what_cannot_be_kept_is_seldom_fetched)
{
	cr_assert_lt(look_up(&(struct ahead){ 0 }, 10000, 1, false).stretches, 100);
}

Test(ahead, a_stretch_that_an_own_change_has_overtaken_is_not_kept)
{
	struct ahead a = { 0 };

	ahead_changed(&a);
	while (!ahead_miss(&a))
		;
	cr_assert(ahead_done(&a, true));
	a = (struct ahead){ 0 };
	while (!ahead_miss(&a))
		;
	ahead_changed(&a);
	ahead_revoked(&a);
	cr_assert(!ahead_done(&a, true));
}

Test(ahead, one_stretch_is_under_way_at_most)
{
	struct ahead a = { 0 };

	while (!ahead_miss(&a))
		;
	ahead_revoked(&a);
	for (int i = 0; i < 100000; i++)
		cr_assert_eq(ahead_miss(&a), 0);
	ahead_done(&a, true);
	cr_assert_gt(look_up(&a, 1000, 1, true).stretches, 0);
}

Test(ahead, mounts_take_turns_while_each_changes_a_name_soon_after_the_other)
{
	struct ahead dir = { 0 };

	ahead_changed(&dir);
	cr_assert_not(ahead_takes_turns(&dir, 5000), "it is the other's first change");
	ahead_changed(&dir);
	ahead_done(&dir, false);
	cr_assert(ahead_takes_turns(&dir, 5002));
	cr_assert_not(ahead_takes_turns(&dir, 5004), "who only looks would cost the other a revoke for each change");
	ahead_changed(&dir);
	cr_assert_not(ahead_takes_turns(&dir, 6000));
}

/* Returns after how many turns the listing is wanted. */
static unsigned turns_until_listing(struct ahead *dir)
{
	unsigned n = 0;

	for (; !ahead_wants_listing(dir); n++) {
		ahead_changed(dir);
		ahead_takes_turns(dir, 0);
	}
	return n;
}

Test(ahead, a_listing_is_fetched_after_a_few_turns_and_then_rarely)
{
	struct ahead dir = { 0 };

	cr_assert_lt(turns_until_listing(&dir), 10);
	cr_assert_gt(turns_until_listing(&dir), 100);
	ahead_listing_failed(&dir);
	cr_assert_gt(turns_until_listing(&dir), 10000);
}
