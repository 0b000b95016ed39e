/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The cgroup of a tree that moves. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "migrate/process/cgroup.h"
#include "tests/lib/emulated.h"

Test(cgroup, a_process_of_the_root_cgroup_has_its_own_and_goes_back, .timeout = 240)
{
	skip_if_emulated("real user ids");

	char root[CGROUP_PATH_MAX], dir[CGROUP_PATH_MAX + 64], path[CGROUP_PATH_MAX + 64], now[CGROUP_PATH_MAX];
	pid_t pid = fork();
	struct tree tree;
	FILE *f;

	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL); /* a skip leaves the test early */
		for (;;)
			pause();
	}
	tree_init(&tree);
	if (cgroup_of(pid, root))
		cr_skip_test("needs cgroup2");
	/* Up to the one at the mount point: the only one without cgroup.type. */
	for (snprintf(path, sizeof(path), "%s/cgroup.type", root); access(path, F_OK) == 0; snprintf(path, sizeof(path), "%s/cgroup.type", root))
		*strrchr(root, '/') = 0;
	snprintf(path, sizeof(path), "%s/cgroup.procs", root);
	f = fopen(path, "w");
	if (!f || fprintf(f, "%d", pid) < 0 || fclose(f))
		cr_skip_test("needs root, and the root cgroup");
	cr_expect_eq(cgroup_of(pid, now), 0);
	cr_expect_str_eq(now, root);
	snprintf(dir, sizeof(dir), "%s/cfs-test-%d", now, pid);
	cr_assert_eq(tree_read(&tree, pid), 0);
	cr_expect_eq(cgroup_enter(dir, &tree), 0);
	cr_expect(cgroup_of(pid, now) == 0 && !strcmp(now, dir), "%s", now);
	cr_expect_eq(cgroup_leave(dir), 0);
	cr_expect(cgroup_of(pid, now) == 0 && !strcmp(now, root), "%s", now);
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	tree_release(&tree);
}
