/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file.h"
#include "common/file_tree.h"
#include "common/text_file.h"
#include "migrate/pids/proc_copy.h"

static char top[] = "/tmp/cfs-proc-copy-XXXXXX";
static int dir;
static struct pid_table table;
static struct wire_writer packed;

static void set_up(void)
{
	if (geteuid())
		cr_skip_test("needs root");
	cr_assert(mkdtemp(top));
	dir = open(top, O_PATH);
	table = (struct pid_table){ .nr = 1, .v[0].pid = (uint32_t)getpid() };
	wire_writer_init(&packed);
	proc_copy_pack(open("/proc", O_PATH), table.v[0].pid, &packed);
}

static void tear_down(void)
{
	wire_writer_release(&packed);
	file_remove_tree(top);
}

TestSuite(proc_copy, .init = set_up, .fini = tear_down);

static int unpack(size_t len)
{
	return proc_copies_unpack(dir, &table, &(struct wire_blob){ packed.buf, (uint32_t)len });
}

#define COPY(name) PROC_PATH("self/fd/%d/%d/%s", dir, getpid(), name)

Test(proc_copy, shows_the_process_and_can_be_packed_again)
{
	char real[PATH_MAX], copy[PATH_MAX];
	struct wire_writer again;

	cr_assert_eq(unpack(packed.len), 0);
	cr_assert_eq(unpack(packed.len), 0);
	cr_assert_eq(text_file_read("/proc/self/cmdline", real, sizeof(real)),
		     text_file_read(COPY("cmdline"), copy, sizeof(copy)));
	cr_expect_str_eq(real, copy);
	text_file_read_link("/proc/self/exe", real, sizeof(real));
	text_file_read_link(COPY("exe"), copy, sizeof(copy));
	cr_expect_str_eq(real, copy);
	wire_writer_init(&again);
	proc_copy_pack(dir, table.v[0].pid, &again);
	cr_assert_eq(again.len, packed.len);
	cr_expect_arr_eq(again.buf, packed.buf, packed.len);
	wire_writer_release(&again);
}

Test(proc_copy, hides_the_pseudo_terminal_and_session_1)
{
	static const char head[] = "7 (a) b) S 5 6 1 34817 6";
	char stat[256], copy[256];
	const int len = snprintf(stat, sizeof(stat), "%s", head);

	for (int i = 0; i < 44; i++)
		strcpy(stat + len + 2 * (size_t)i, " 0");
	cr_assert_eq(unpack(packed.len), 0);
	cr_assert_eq(file_replace(COPY("."), "stat", stat, strlen(stat), 0444), 0);
	packed.len = 0;
	proc_copy_pack(dir, table.v[0].pid, &packed);
	cr_assert_eq(unpack(packed.len), 0);
	cr_expect_eq(text_file_read(COPY("stat"), copy, sizeof(copy)), strlen(stat) - 4);
	cr_expect_arr_eq(copy, "7 (a) b) S 5 6 0 0 6 0", 22);
}

Test(proc_copy, goes_with_its_entry)
{
	struct pid_table next = table;

	cr_assert_eq(unpack(packed.len), 0);
	proc_copies_prune(dir, &table, &next);
	cr_expect_eq(access(COPY("stat"), F_OK), 0);
	next.v[0].start_ticks++;
	proc_copies_prune(dir, &table, &next);
	cr_expect_neq(access(COPY("."), F_OK), 0);
	table.nr = 0;
	cr_expect_eq(unpack(packed.len), 0);
	cr_expect_neq(access(COPY("."), F_OK), 0);
}

Test(proc_copy, refuses_what_is_cut_off)
{
	for (size_t len = 1; len < packed.len; len++)
		cr_assert_eq(unpack(len), -EBADMSG);
}
