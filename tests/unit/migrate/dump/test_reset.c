/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The rule for a file at a restart, over all its inputs. */
#include <criterion/criterion.h>

#include "migrate/dump/reset.h"

enum { NR_BITS = 9 };

static struct reset_case case_of(enum reset_history history, unsigned bits)
{
	const bool has_grown = bits >> 6 & 1;

	return (struct reset_case){ .history = history,
				    .use = bits & 7,
				    .is_same_inode = bits >> 3 & 1,
				    .is_locked = bits >> 4 & 1,
				    .has_locks = bits >> 4 & 3,
				    .has_grown = has_grown,
				    .size = has_grown ? 20 : 5 + (bits >> 7 & 1) * 10,
				    .saved_size = 10,
				    .is_forced = bits >> 8 & 1 };
}

Test(reset, only_force_replaces_what_another_program_may_have_written)
{
	for (enum reset_history h = HISTORY_OTHERS; h <= HISTORY_MIXED; h++)
		for (unsigned bits = 0; bits < 1 << NR_BITS; bits++) {
			const struct reset_case c = case_of(h, bits);
			const enum reset_action action = reset_decide(&c);

			cr_assert_neq(action, RESET_UNDO);
			cr_assert_neq(action, c.is_forced ? RESET_STOP : RESET_REPLACE);
			cr_assert(action != RESET_CUT || h == HISTORY_OTHERS_THEN_JOB);
		}
}

Test(reset, the_job_goes_on_only_with_what_it_could_have_met)
{
	for (enum reset_history h = HISTORY_JOB_APPENDED; h <= HISTORY_MIXED; h++)
		for (unsigned bits = 0; bits < 1 << NR_BITS; bits++) {
			const struct reset_case c = case_of(h, bits);

			if (reset_decide(&c) != RESET_NOTHING)
				continue;
			cr_assert_eq(h, HISTORY_OTHERS);
			cr_assert(c.use & POINT_CLOSED || (c.is_same_inode && !c.is_locked));
		}
}
