/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The log tells all changes of a directory from a count on, or none. */
#include "cfsd/core/name_log.h"

#include <criterion/criterion.h>
#include <stdlib.h>

enum { DIR_INO = 10 };

static struct name_log *names;

static void up(void)
{
	names = name_log_new();
	cr_assert(names);
}

static void down(void)
{
	free(names);
}

TestSuite(name_log, .init = up, .fini = down);

static void note(uint64_t dir, uint64_t change)
{
	name_log_note(names, &(struct wire_attr){ .ino = dir, .change = change },
		      &(struct name_change){ "name", change, 0 });
}

static uint64_t nr_told(uint64_t from, uint64_t to)
{
	struct wire_writer w = { 0 };
	struct name_change c;
	struct wire_blob left;
	uint64_t n = 0;

	name_log_read(names, &(struct wire_attr){ .ino = DIR_INO, .change = to }, from, &w);
	left = (struct wire_blob){ w.buf, (uint32_t)w.len };
	for (; fileop_next_name_change(&left, &c) > 0; n++) {
		cr_assert_str_eq(c.name, "name");
		cr_assert_eq(c.ino, from + n);
	}
	cr_assert_eq(left.len, 0);
	wire_writer_release(&w);
	return n;
}

Test(name_log, a_gap_leaves_nothing)
{
	note(DIR_INO, 5);
	note(DIR_INO, 7);
	note(DIR_INO, 8);
	cr_assert_eq(nr_told(7, 8), 2);
	cr_assert_eq(nr_told(9, 8), 0);
	cr_assert_eq(nr_told(5, 8), 0);
	cr_assert_eq(nr_told(7, 9), 0);
}

Test(name_log, later_changes_and_other_directories_push_entries_out)
{
	for (uint64_t change = 1; change <= 1000; change++)
		note(DIR_INO, change);
	cr_assert_eq(nr_told(901, 1000), 100);
	cr_assert_eq(nr_told(1, 1000), 0);
	for (uint64_t dir = 1; dir <= 1000; dir++)
		note(DIR_INO + dir, 1000);
	cr_assert_eq(nr_told(1000, 1000), 0);
}
