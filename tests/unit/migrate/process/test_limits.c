/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What holds a process in its cgroup, on files that look like the kernel's. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "migrate/process/limits.h"

static char top[] = "/tmp/cfs-limits-XXXXXX", slice[64], service[80];

static void put(const char *dir, const char *name, const char *text)
{
	char path[256];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	f = fopen(path, "w");
	cr_assert_not_null(f);
	fputs(text, f);
	fclose(f);
}

static void get(const char *dir, const char *name, char ret_text[64])
{
	char path[256];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	f = fopen(path, "r");
	cr_assert_not_null(f);
	ret_text[fread(ret_text, 1, 63, f)] = 0;
	fclose(f);
}

static void setup(void)
{
	cr_assert_not_null(mkdtemp(top));
	snprintf(slice, sizeof(slice), "%s/user.slice", top);
	snprintf(service, sizeof(service), "%s/a.service", slice);
	cr_assert(mkdir(slice, 0755) == 0 && mkdir(service, 0755) == 0);
}

static void teardown(void)
{
	char command[128];

	snprintf(command, sizeof(command), "rm -r %s", top);
	cr_expect_eq(system(command), 0);
}

TestSuite(limits, .init = setup, .fini = teardown);

Test(limits, the_least_of_all_above_holds)
{
	char text[LIMITS_LEN];

	limits_read(top, service, 0, text);
	cr_expect_str_eq(text, "");
	put(slice, "pids.max", "20\n");
	put(service, "pids.max", "30\n");
	put(slice, "memory.max", "max\n");
	put(service, "memory.max", "1073741824\n");
	put(slice, "memory.high", "max\n");
	put(slice, "cpu.max", "300000 100000\n");  /* three processors */
	put(service, "cpu.max", "500000 500000\n"); /* one */
	put(slice, "cpu.weight", "50\n");
	put(service, "cpu.weight", "1000\n");
	put(slice, "io.weight", "default 100\n");
	put(service, "cpu.idle", "0\n");
	limits_read(top, service, 0, text);
	cr_expect_str_eq(text, "pids.max 20\nmemory.max 1073741824\ncpu.max 500000 500000\ncpu.weight 50\n");
	/* Of the one above only its own. */
	limits_read(top, slice, 0, text);
	cr_expect_str_eq(text, "pids.max 20\ncpu.max 300000 100000\ncpu.weight 50\n");
}

Test(limits, only_a_kill_at_the_limit_counts_as_exceeded_memory)
{
	cr_expect_not(limits_memory_was_exceeded(service));
	put(service, "memory.events", "low 0\nhigh 0\nmax 9\noom 1\noom_kill 0\n");
	cr_expect_not(limits_memory_was_exceeded(service));
	put(service, "memory.events", "low 0\nhigh 0\nmax 0\noom 0\noom_kill 1\n");
	cr_expect_not(limits_memory_was_exceeded(service));
	put(service, "memory.events", "low 0\nhigh 0\nmax 9\noom 1\noom_kill 1\n");
	cr_expect(limits_memory_was_exceeded(service));
}

Test(limits, zero_is_a_limit)
{
	char text[LIMITS_LEN];

	put(service, "memory.swap.max", "0\n");
	put(slice, "cpu.idle", "1\n");
	put(slice, "cpu.weight", "0\n");
	limits_read(top, service, 0, text);
	cr_expect_str_eq(text, "memory.swap.max 0\ncpu.idle 1\n");
}

Test(limits, one_for_a_disk_is_seen)
{
	put(service, "io.max", "");
	cr_expect_not(limits_have_disk(top, service));
	put(slice, "io.max", "8:0 rbps=1000000 wbps=max riops=max wiops=max\n");
	cr_expect(limits_have_disk(top, service));
}

Test(limits, they_are_set_elsewhere)
{
	const char *text = "pids.max 20\ncpu.max 50000 100000\n";
	char name[LIMIT_NAME_LEN], got[64];

	put(service, "pids.max", "");
	cr_expect_eq(limits_prepare(service, 0, text, name), -ENOENT);
	cr_expect_str_eq(name, "cpu.max");
	put(service, "cpu.max", "");
	cr_expect_eq(limits_prepare(service, 0, text, name), 0);
	cr_expect_eq(limits_write(service, text, name), 0);
	get(service, "pids.max", got);
	cr_expect_str_eq(got, "20");
	get(service, "cpu.max", got);
	cr_expect_str_eq(got, "50000 100000");
}

Test(limits, no_other_file_is_written)
{
	static const char *const bad[] = { "cgroup.procs 1\n", "../x 1\n", "pids.max -1\n", "pids.max\n", "pids.max 1", "\n", "x" };
	char name[LIMIT_NAME_LEN];

	put(service, "cgroup.procs", "");
	put(service, "pids.max", "");
	put(slice, "x", "");
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		cr_expect_eq(limits_prepare(service, 0, bad[i], name), -EBADMSG, "%s", bad[i]);
		cr_expect_eq(limits_write(service, bad[i], name), -EBADMSG, "%s", bad[i]);
	}
}

Test(limits, huge_pages_of_every_size_are_limited)
{
	static const char *const files[] = { "hugetlb.64KB.max", "hugetlb.32MB.rsvd.max",
					     "hugetlb.512MB.max", "hugetlb.16GB.max" };
	char text[LIMITS_LEN], name[LIMIT_NAME_LEN], value[64];

	put(slice, "hugetlb.32MB.max", "9223372036854771712\n");
	for (size_t i = 0; i < sizeof(files) / sizeof(*files); i++) {
		put(slice, files[i], "17179869184\n");
		put(service, files[i], "max\n");
	}
	limits_read(top, slice, 0, text);
	cr_assert_eq(limits_write(service, text, name), 0);
	for (size_t i = 0; i < sizeof(files) / sizeof(*files); i++) {
		get(service, files[i], value);
		cr_expect_str_eq(value, "17179869184", "%s", files[i]);
	}
}
