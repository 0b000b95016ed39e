/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <string.h>

#include "cli/lib/bar.h"

Test(bar, shows_the_share_and_the_rest)
{
	char line[BAR_LINE_MAX];

	bar_format("7 to node2", 1u << 30, 3u << 30, "round 1", 80, line);
	cr_expect_str_eq(line, "7 to node2 [#####               ]  25% 3 GiB left, round 1");
	bar_format("node2", 0, 0, "", 80, line);
	cr_expect_str_eq(line, "node2 [                    ]   0% 0 B left");
	bar_format("node2", UINT64_MAX, UINT64_MAX, "", 80, line);
	cr_expect(strstr(line, "]  50%"), "%s", line);
}

/* A line that reaches the last column wraps, and the next one would not replace it. */
Test(bar, stays_on_one_line)
{
	char line[BAR_LINE_MAX];

	for (unsigned columns = 1; columns < 400; columns++) {
		bar_format("a\ntitle", 1, 1, "note", columns, line);
		cr_expect_lt(strlen(line), columns);
		cr_expect_null(strchr(line, '\n'));
	}
}
