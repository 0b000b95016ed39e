/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/delegation/window.h"

#include <criterion/criterion.h>

enum { NOW_MS = 100000 };

static unsigned nr_that_fit(struct window w, bool is_large, uint64_t now_ms)
{
	unsigned nr = 0;

	for (; window_has_room(&w, is_large, now_ms); nr++)
		window_add(&w, is_large);
	return nr;
}

static void answer(struct window *w, unsigned nr, bool had_object, uint64_t took_ms)
{
	while (nr--)
		window_adapt(w, had_object, NOW_MS - took_ms, NOW_MS);
}

Test(window, grows_with_quick_objects_and_shrinks_with_slow_or_failed_ones)
{
	struct window w = { 0 };

	cr_expect_eq(nr_that_fit(w, true, NOW_MS), 4u);
	answer(&w, 20, true, 100);
	cr_expect_eq(nr_that_fit(w, true, NOW_MS), 16u);
	cr_expect_eq(nr_that_fit(w, false, NOW_MS), 8u);
	answer(&w, 3, true, 8000);
	cr_expect_eq(nr_that_fit(w, true, NOW_MS), 13u);
	answer(&w, 20, false, 100);
	cr_expect_eq(nr_that_fit(w, true, NOW_MS), 4u);
	cr_expect_eq(nr_that_fit(w, false, NOW_MS), 8u);
}

Test(window, starts_small_again_after_a_time_without_objects)
{
	struct window w = { 0 };

	answer(&w, 20, true, 100);
	cr_expect_eq(nr_that_fit(w, true, NOW_MS + 1000), 16u);
	cr_expect_eq(nr_that_fit(w, true, NOW_MS + 5000), 4u);
	window_add(&w, true);
	cr_expect_eq(nr_that_fit(w, true, NOW_MS + 5000), 15u);
}
