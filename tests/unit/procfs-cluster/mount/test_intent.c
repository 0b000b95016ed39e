/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/intent.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <sys/syscall.h>

static uint64_t path;

static enum intent of(long number, const char *stack)
{
	char line[128];

	snprintf(line, sizeof(line), "%ld 0xa 0xb 0x0 0x0 0x0 0x0 %s 0x401000\n", number, stack);
	return intent_of_call(line, &path);
}

Test(intent, system_calls)
{
	cr_assert_eq(of(SYS_readlinkat, "0x7ffc00000000"), INTENT_READ);
	cr_assert_eq(path, 0xbu);
	cr_assert_eq(of(SYS_statx, "0x7ffc00000000"), INTENT_STAT);
	cr_assert_eq(of(SYS_openat, "0x7ffc00000000"), INTENT_FOLLOW);
	cr_assert_eq(intent_of_call("running\n", &path), INTENT_NOT_YET);
	cr_assert_eq(intent_of_call("-1 0x7ffc00000000 0x401000\n", &path), INTENT_FOLLOW);
	cr_assert_eq(intent_of_call("", &path), INTENT_UNKNOWN);
}

/* On x86-64 the number is that of creat(2). */
Test(intent, number_85_is_readlink_only_in_a_32_bit_program)
{
	cr_assert_eq(of(85, "0xffc00000"), INTENT_READ);
	cr_assert_eq(path, 0xau);
	cr_assert_eq(of(85, "0x7ffc00000000"), INTENT_FOLLOW);
}

Test(intent, the_link_must_be_the_end_of_the_path)
{
	cr_assert(intent_path_ends_at("/cluster/proc/3/fd/3", "3"));
	cr_assert(intent_path_ends_at("/root/mnt/proc/7/root", "root"));
	cr_assert(intent_path_ends_at("cwd", "cwd"));
	cr_assert(intent_path_ends_at("", "cwd"), "a descriptor of the link itself");
	cr_assert_not(intent_path_ends_at("/proc/7/root/etc/localtime", "root"));
	cr_assert_not(intent_path_ends_at("/proc/7/root/root", "root"));
	cr_assert_not(intent_path_ends_at("root/root", "root"));
	cr_assert_not(intent_path_ends_at("/proc/7/fd/3/3", "3"));
	cr_assert_not(intent_path_ends_at("/proc/7/cwd/", "cwd"));
}
