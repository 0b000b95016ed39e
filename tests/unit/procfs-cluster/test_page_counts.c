/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <string.h>

#include "procfs-cluster/page_counts.h"

#define STAT(rss) "7 (a) 1 2) S 1 7 7 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 55 8192 " rss " 99 1\n"

static void expect(enum page_counts_file file, const char *in, int from, int to, const char *out)
{
	struct wire_writer w;

	wire_writer_init(&w);
	text_put(&w, in, strlen(in));
	cr_assert_eq(page_counts_convert(&w, file, from, to), 0);
	text_put(&w, "", 1);
	cr_expect_str_eq((const char *)w.buf, out);
	wire_writer_release(&w);
}

Test(page_counts, stat_changes_only_in_its_resident_size)
{
	expect(PAGE_COUNTS_STAT, STAT("3"), 65536, 4096, STAT("48"));
	expect(PAGE_COUNTS_STAT, STAT("48"), 4096, 16384, STAT("12"));
}

Test(page_counts, statm_is_rounded_up)
{
	expect(PAGE_COUNTS_STATM, "17 16 1 0 0 32 33\n", 4096, 65536, "2 1 1 0 0 2 3\n");
}
