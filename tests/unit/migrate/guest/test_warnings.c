/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <stdio.h>

#include "migrate/guest/warnings.h"

static const char *numbered(int number)
{
	static char warning[101];

	snprintf(warning, sizeof(warning), "<%098d>", number);
	return warning;
}

Test(warnings, a_repeated_one_stands_once)
{
	char all[MOVE_WARNINGS_MAX] = "";

	cr_assert(warnings_add(all, "one") && warnings_add(all, "two") && warnings_add(all, "one"));
	cr_assert_str_eq(all, "one; two");
}

Test(warnings, a_full_line_says_so_once)
{
	char all[MOVE_WARNINGS_MAX] = "";

	for (int i = 0; i < 50; i++) {
		cr_assert_eq(warnings_add(all, numbered(i)), i < 37);
		cr_assert_eq(strstr(all, numbered(i)) != NULL, i < 37);
	}
	cr_assert_str_eq(strrchr(all, '>'), ">; the log of its node has more warnings");
}

Test(warnings, they_come_out_one_by_one)
{
	char all[MOVE_WARNINGS_MAX] = "", part[MOVE_WARNING_MAX];
	int nr_parts = 0;

	for (int i = 0; i < 20; i++)
		warnings_add(all, numbered(i));
	for (const char *rest = all; warnings_next(&rest, part); nr_parts++)
		cr_assert_str_eq(part, numbered(nr_parts));
	cr_assert_eq(nr_parts, 20);
}

Test(warnings, a_long_one_goes_on_in_the_next_part)
{
	char all[2001] = "", part[MOVE_WARNING_MAX];
	size_t len = 0;

	memset(all, 'x', 2000);
	for (const char *rest = all; warnings_next(&rest, part);)
		len += strlen(part);
	cr_assert_eq(len, 2000);
}
