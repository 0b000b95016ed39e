/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <linux/sched.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/local/pidns.h"

static void expect_both_ways(const struct pidns *ns, uint32_t pid, int expected)
{
	cr_expect_eq(pidns_contains(ns, pid), expected);
	cr_expect_eq(pidns_contains_by_proc(ns, pid), expected);
}

Test(pidns, has_those_below_it_and_not_those_above)
{
	long child = syscall(SYS_clone, CLONE_NEWPID | SIGCHLD, 0, 0, 0, 0);
	struct pidns ours, theirs;

	if (!child) {
		sleep(100);
		_exit(0);
	}
	if (child < 0)
		cr_skip_test("needs the right to create a pid namespace");
	cr_assert_eq(pidns_open((uint32_t)getpid(), &ours), 0);
	cr_assert_eq(pidns_open((uint32_t)child, &theirs), 0);
	expect_both_ways(&theirs, (uint32_t)child, 1);
	expect_both_ways(&ours, (uint32_t)child, 1);
	expect_both_ways(&theirs, (uint32_t)getpid(), 0);
	expect_both_ways(&theirs, 0, 0);
	kill((pid_t)child, SIGKILL);
	waitpid((pid_t)child, NULL, 0);
	expect_both_ways(&theirs, (uint32_t)child, 0);
	close(ours.fd);
	close(theirs.fd);
}
