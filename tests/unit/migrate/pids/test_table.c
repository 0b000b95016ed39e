/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>

#include "migrate/pids/table.h"

enum { USER = 1500, MOVED = 700 };

static struct home_process processes[500];

static bool has_moved(void *ctx, uint32_t pid)
{
	(void)ctx;
	return pid == MOVED;
}

static struct home_view empty_view(uint64_t boot)
{
	return (struct home_view){ .boot = boot, .v = processes, .has_moved = has_moved };
}

/* In the order of the pids. */
static struct home_process *add(struct home_view *view, uint32_t pid, uint32_t uid, uint64_t start)
{
	view->v[view->nr] = (struct home_process){ pid, uid, uid, .start_ticks = start };
	return &view->v[view->nr++];
}

static struct pid_table filled(const struct home_view *view)
{
	struct pid_table t;

	pid_table_init(&t, 1, USER, 0);
	pid_table_fill(&t, view);
	return t;
}

Test(pid_table, numbers_in_arguments)
{
	static const char args[] = "tail\0--pid=412\0kill -0 77; /proc/9000/x\0python3.11\0x86\0"
				   "12k\0"
				   "99999999999999999999\0"
				   "412\0"
				   "1\0"
				   "55";
	uint32_t v[8];
	size_t nr = 0;

	pid_table_find_numbers(args, sizeof(args) - 1, v, &nr, 8);
	cr_assert_eq(nr, 4);
	cr_expect_arr_eq(v, ((uint32_t[]){ 412, 77, 9000, 55 }), 4 * sizeof(*v));
	nr = 0;
	pid_table_find_numbers(args, sizeof(args) - 1, v, &nr, 2);
	cr_expect_eq(nr, 2);
}

Test(pid_table, follows_starts_ends_and_users)
{
	struct home_view view = empty_view(1);
	struct pid_table t;

	add(&view, 10, 0, 5);
	add(&view, 11, 0, 5)->is_minor = true;
	add(&view, 20, USER, 6);
	add(&view, 21, USER, 6);
	t = filled(&view);
	t.since_ticks = 8;
	cr_assert_eq(t.nr, 3);
	cr_expect_eq(pid_table_find(&t, 10)->flags, 0);
	cr_expect_eq(pid_table_find(&t, 20)->flags, PID_OWN);
	cr_expect_not(pid_table_update(&t, &view));

	view = empty_view(1);
	add(&view, 10, 0, 5)->saved_uid = USER;
	add(&view, 21, USER, 9);
	add(&view, 30, USER, 7); /* the job's own stub */
	add(&view, 31, USER, 9)->is_young = true;
	add(&view, 32, 0, 9)->is_young = true;
	cr_expect(pid_table_update(&t, &view));
	cr_assert_eq(t.nr, 4);
	cr_expect_eq(pid_table_find(&t, 10)->flags, PID_OWN);
	cr_expect_eq(pid_table_find(&t, 21)->start_ticks, 9);
	cr_expect(pid_table_find(&t, 31) && pid_table_find(&t, 32));
}

Test(pid_table, limits_never_remove_an_entry)
{
	struct home_view view = empty_view(1);
	struct pid_table t;

	for (uint32_t i = 0; i < 500; i++)
		add(&view, 1000 + i, i < 250 ? 0 : USER, 5);
	pid_table_init(&t, 1, USER, 0);
	pid_table_add_named(&t, &view.v[499]);
	pid_table_fill(&t, &view);
	cr_expect_eq(t.nr, PID_TABLE_OWN_MAX + PID_TABLE_OTHERS_MAX);
	t.own_max = t.others_max = 1;
	cr_expect_not(pid_table_update(&t, &view));
	cr_expect(pid_table_find(&t, 1499));

	pid_table_init(&t, 1, USER, 64);
	cr_expect_eq(t.own_max, PID_TABLE_OWN_MAX / 8);
}

Test(pid_table, a_reboot_ends_all_but_the_moved_and_retires_their_pids)
{
	struct home_view view = empty_view(1);
	struct pid_table t;

	add(&view, 20, USER, 6);
	add(&view, MOVED, USER, 6);
	t = filled(&view);
	t.since_ticks = 8;
	view = empty_view(2);
	add(&view, 20, USER, 6);
	add(&view, 21, USER, 3);
	cr_expect(pid_table_update(&t, &view));
	cr_expect_not(pid_table_update(&t, &view));
	cr_expect_null(pid_table_find(&t, 20));
	cr_expect(pid_table_find(&t, 21));
	cr_expect(pid_table_find(&t, MOVED));
}

Test(pid_table, packs_and_refuses_bad_bytes)
{
	struct home_view view = empty_view(77);
	uint8_t bytes[PID_TABLE_PACKED_MAX];
	struct pid_table t, copy;
	size_t len;

	add(&view, 20, USER, 6);
	add(&view, 21, 0, 1ull << 40);
	t = filled(&view);
	t.since_ticks = 9;
	t.has_root = 1;
	len = pid_table_pack(&t, bytes);
	cr_assert_eq(pid_table_unpack(bytes, len, &copy), 0);
	cr_expect_arr_eq(&copy, &t, sizeof(t));
	cr_expect_eq(pid_table_unpack(bytes, len - 1, &copy), -EBADMSG);
	cr_expect_eq(pid_table_unpack(bytes, 4, &copy), -EBADMSG);
	t.v[1].pid = 20;
	cr_expect_eq(pid_table_unpack(bytes, pid_table_pack(&t, bytes), &copy), -EBADMSG);
	t.v[1].pid = 1;
	cr_expect_eq(pid_table_unpack(bytes, pid_table_pack(&t, bytes), &copy), -EBADMSG);
}

Test(pid_table, a_new_name_is_a_change_and_activity_is_only_news)
{
	struct home_view view = empty_view(1);
	struct home_process *p = add(&view, 20, USER, 6);
	struct pid_table t, known;

	p->looks = (struct pid_looks){ 1, 1 };
	known = t = filled(&view);
	cr_expect_not(pid_entry_is_news(t.v, &known));
	p->looks.activity++;
	cr_expect_not(pid_table_update(&t, &view));
	cr_expect(pid_entry_is_news(t.v, &known));
	p->looks.identity++;
	cr_expect(pid_table_update(&t, &view));
}

Test(pid_table, the_pid_of_a_pid_file_passes_the_limits)
{
	struct home_view view = empty_view(1);
	struct pid_table t = filled(&view), answer;

	t.own_max = 0;
	t.since_ticks = 9;
	answer = t;
	add(&view, 20, USER, 6);
	add(&view, 21, 0, 6)->is_minor = true;
	pid_table_update_one(&answer, &view, 20);
	pid_table_update_one(&answer, &view, 21);
	cr_assert_eq(answer.nr, 1);
	cr_expect_eq(pid_table_copy_entry(&t, &answer, 20), 1);
	cr_expect_eq(pid_table_copy_entry(&t, &answer, 20), 0);
	cr_expect_not(pid_table_update(&t, &view));
	cr_expect(pid_table_find(&t, 20));

	view.nr = 0;
	pid_table_update_one(&answer, &view, 20);
	cr_expect_eq(pid_table_copy_entry(&t, &answer, 20), 1);
	cr_expect_eq(t.nr, 0);

	pid_table_add_named(&answer, &view.v[0]);
	t.nr = PID_TABLE_MAX;
	t.v[0].pid = 0;
	cr_expect_eq(pid_table_copy_entry(&t, &answer, 20), -ENOSPC);
}

Test(pid_table, a_limit_or_a_missing_name_hampers_a_search)
{
	struct home_view view = empty_view(1);
	struct pid_table t;

	add(&view, 20, USER, 6);
	t = filled(&view);
	cr_expect(pid_table_hampers_search(&t));
	t.v[0].looks.identity = 1;
	cr_expect_not(pid_table_hampers_search(&t));
	t.own_max = 1;
	cr_expect(pid_table_hampers_search(&t));
}

static void hand_out(struct home_view *view, uint32_t last_pid)
{
	view->settled_pid = view->last_pid ?: last_pid;
	view->last_pid = last_pid;
}

Test(pid_table, a_job_has_the_next_pids)
{
	struct home_view view = empty_view(1);
	struct pid_table t = filled(&view);

	view.pid_max = 1000;
	hand_out(&view, 990);
	cr_expect(pid_table_update(&t, &view));
	cr_expect_eq(t.nr, PID_TABLE_AHEAD_MAX);
	cr_expect(pid_table_find(&t, 999) && pid_table_find(&t, 300));
	cr_expect_not(pid_table_update(&t, &view));

	hand_out(&view, 301);
	add(&view, 992, 0, 7)->is_young = true;
	cr_expect(pid_table_update(&t, &view));
	cr_expect_eq(pid_table_find(&t, 992)->flags, 0);
	cr_expect(pid_table_find(&t, 301), "its fork may be under way");
	hand_out(&view, 301);
	cr_expect(pid_table_update(&t, &view));
	cr_expect_null(pid_table_find(&t, 301));
	cr_expect_eq(t.nr, PID_TABLE_AHEAD_MAX + 1);

	pid_table_update_one(&t, &view, 302);
	cr_expect_null(pid_table_find(&t, 302), "a stale pid file names it");

	hand_out(&view, 600);
	pid_table_update(&t, &view);
	cr_expect_null(pid_table_find(&t, 601), "home is too fast");
}
