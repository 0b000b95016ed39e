/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/scrub_state.h"
#include "tests/lib/store_fixture.h"

enum { HOUR = 3600, DAY = 24 * HOUR, WEEK = 7 * DAY, NOW = 1800000000 };

static bool is_due(uint64_t started_s, uint64_t serving_s, uint64_t loss_lsn, bool are_all_in_sync)
{
	return scrub_is_due(&(struct scrub_state){ .interval_s = WEEK,
						   .last.started_s = started_s },
			    &(struct scrub_moment){ NOW, serving_s, loss_lsn, are_all_in_sync });
}

Test(scrub_state, a_scrub_is_due_after_its_interval)
{
	cr_assert(is_due(NOW - WEEK, HOUR, 0, true));
	cr_assert_not(is_due(NOW - WEEK + 1, HOUR, 0, true));
	cr_assert_not(is_due(NOW - WEEK, 10, 0, true), "the server has only just begun");
	cr_assert(is_due(NOW + WEEK, HOUR, 0, true), "the clock was set back");
}

Test(scrub_state, the_first_scrub_comes_after_an_hour)
{
	cr_assert_not(is_due(0, HOUR - 1, 0, true));
	cr_assert(is_due(0, HOUR, 0, true));
}

Test(scrub_state, lost_writes_make_a_scrub_due)
{
	cr_assert(is_due(NOW - 1, 60, 77, true));
}

Test(scrub_state, a_scrub_waits_a_day_for_an_absent_replica)
{
	cr_assert_not(is_due(0, DAY - 1, 0, false));
	cr_assert(is_due(0, DAY, 0, false));
}

Test(scrub_state, an_interval_of_zero_means_never)
{
	cr_assert_not(scrub_is_due(&(struct scrub_state){ 0 },
				   &(struct scrub_moment){ NOW, WEEK, 77, true }));
}

Test(scrub_state, the_state_survives_in_the_store)
{
	struct scrub_state state = { .interval_s = DAY, .ino = 9, .last.incomplete_steps = 4 }, got;
	struct store *s = formatted_store();
	struct txn t = { 0 };

	cr_assert_eq(scrub_state_load(store_view(s), &got), 0);
	cr_assert_eq(got.interval_s, WEEK);
	for (uint64_t ino = 0; ino < 100; ino++)
		scrub_report_add_inode(&state.running, 2 + ino / 2);
	cr_assert_eq(state.running.inodes[SCRUB_INODES_MAX - 1], SCRUB_INODES_MAX + 1);
	scrub_state_put(&state, &t.meta);
	cr_assert_eq(apply(s, &t, 3), 0);
	cr_assert_eq(scrub_state_load(store_view(s), &got), 0);
	cr_assert_arr_eq(&got, &state, sizeof(state));
	store_close(s);
}
