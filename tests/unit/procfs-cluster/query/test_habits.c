/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/query/habits.h"

#include <criterion/criterion.h>
#include <stdio.h>

#define BIT(name) (1u << PROC_FILE_##name)

static struct habits h;

Test(habits, each_program_gets_what_it_read)
{
	cr_assert(habits_scan(&h, "top") & BIT(status), "the first scan has the usual files");
	habits_read(&h, "top", PROC_FILE_statm);
	habits_scan(&h, "ps");
	habits_read(&h, "ps", PROC_FILE_environ);
	cr_assert_eq(habits_scan(&h, "top"), BIT(stat) | BIT(statm));
	cr_assert_eq(habits_scan(&h, "ps"), BIT(stat) | BIT(environ));
}

Test(habits, a_file_that_is_no_longer_read_is_dropped)
{
	habits_scan(&h, "top");
	habits_read(&h, "top", PROC_FILE_cmdline);
	for (int i = 0; i < HABIT_SCANS; i++)
		cr_assert_eq(habits_scan(&h, "top"), BIT(stat) | BIT(cmdline));
	cr_assert_eq(habits_scan(&h, "top"), BIT(stat));
}

Test(habits, a_program_that_keeps_scanning_keeps_its_entry)
{
	char name[16];

	habits_scan(&h, "once");
	habits_scan(&h, "top");
	for (int i = 0; i < 2 * HABITS_MAX; i++) {
		snprintf(name, sizeof(name), "p%d", i);
		habits_scan(&h, name);
		cr_assert_eq(habits_scan(&h, "top"), BIT(stat));
	}
	cr_assert(habits_scan(&h, "once") & BIT(status));
}
