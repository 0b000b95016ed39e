/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>

#include "migrate/plan/depends.h"

Test(depends, a_line_stands_once_and_stays_one_line)
{
	struct depends d = { 0 };

	depends_add(&d, "file", DEPENDS_HOME, "/tmp/%s", "a\nb");
	depends_add(&d, "file", DEPENDS_HOME, "/tmp/%s", "a\nb");
	depends_add(&d, "file", 2, "/tmp/%s", "a\nb");
	cr_assert_eq(d.nr, 2);
	cr_expect_str_eq(d.v[0].detail, "/tmp/a\\012b");
	depends_release(&d);
}

Test(depends, many_of_one_kind_do_not_hide_another_kind)
{
	struct depends d = { 0 };

	for (int i = 0; i < 1000; i++)
		depends_add(&d, "socket", DEPENDS_HOME, "port %d", i);
	depends_add(&d, "pipe", DEPENDS_HOME, "standard input");
	cr_assert_eq(d.nr, DEPENDS_PER_KIND + 1);
	cr_expect(d.v[DEPENDS_PER_KIND - 1].has_more);
	cr_expect_not(d.v[0].has_more);
	cr_expect_str_eq(d.v[DEPENDS_PER_KIND].kind, "pipe");
	depends_release(&d);
}
