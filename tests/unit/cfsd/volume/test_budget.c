/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <stdint.h>

#include "cfsd/volume/budget.h"

Test(budget, only_users_above_an_equal_share_give_way)
{
	struct budget_part part = { .limit = 100 };
	size_t small = 0, large = 0;

	cr_assert_eq(budget_note(&part, &large, 90), SIZE_MAX);
	cr_assert_geq(budget_note(&part, &small, 30), 30);
	cr_assert_eq(budget_note(&part, &large, 90), 70, "no more than the excess");
	cr_assert_eq(budget_note(&part, &large, 70), SIZE_MAX);
	cr_assert_eq(budget_note(&part, &small, 200), 50);
	budget_note(&part, &small, 0);
	budget_note(&part, &large, 0);
	cr_assert_eq(part.used + part.nr_users, 0);
}
