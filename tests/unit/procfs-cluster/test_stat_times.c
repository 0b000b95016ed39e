/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>

#include "procfs-cluster/rewrite.h"
#include "procfs-cluster/stat_times.h"

#define STAT(times, start) \
	"42 (a) b) S 1 42 42 0 -1 0 5 0 0 0 " times " 20 0 1 " start \
	" 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 17 0 0 0\n"

/* The file goes through its node, and then to a reader whose cluster booted SHIFT ticks earlier. */
static void must_show(const char *stat, bool is_thread, int64_t shift, const char *expected)
{
	struct job_time times[] = {
		{ { 900, 42, false }, 300, { 100, -1, 30, -9 } },
		{ { 900, 42, true }, -500, { 10 } },
	};
	struct rewrite_view view = { .ticks = shift };
	struct wire_writer node, reader;

	wire_writer_init(&node);
	wire_writer_init(&reader);
	text_put(&node, stat, strlen(stat));
	cr_assert_eq(stat_times_correct(&(struct job_times){ times, 2 }, is_thread, &node), 0);
	cr_assert_eq(rewrite_stat_for_reader(text_of(node.buf, node.len), &view, &reader), 0);
	text_put(&reader, "", 1);
	cr_assert_str_eq((char *)reader.buf, expected);
	wire_writer_release(&node);
	wire_writer_release(&reader);
}

Test(stat_times, adds_the_earlier_stays)
{
	must_show(STAT("1 2 3 4", "0 900"), false, 7, STAT("101 1 33 0", "0 307"));
}

Test(stat_times, ignores_a_later_process_with_the_same_pid)
{
	must_show(STAT("1 2 3 4", "0 901"), false, 0, STAT("1 2 3 4", "0 901"));
}

Test(stat_times, shows_a_start_before_the_boot)
{
	must_show(STAT("1 2 3 4", "0 900"), true, 800, STAT("11 2 3 4", "0 300"));
	must_show(STAT("1 2 3 4", "0 900"), true, 100, STAT("11 2 3 4", "400 0"));
}
