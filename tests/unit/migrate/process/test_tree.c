/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Process trees as /proc shows them, and where new pids go. */
#include <criterion/criterion.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/bytes.h"
#include "migrate/process/goto_file.h"
#include "migrate/process/tree.h"

Test(tree, holds_all_descendants, .timeout = 240)
{
	int ready[2];
	struct tree t;
	pid_t pid;
	char c;

	cr_assert_eq(pipe(ready), 0);
	pid = fork();
	if (pid == 0) {
		pid_t child = fork();

		if (child == 0)
			fork();
		close(ready[0]);
		cr_assert_eq(write(ready[1], "x", 1), 1);
		for (;;)
			pause();
	}
	for (int i = 0; i < 3; i++)
		cr_assert_eq(read(ready[0], &c, 1), 1);
	tree_init(&t);
	cr_assert_eq(tree_read(&t, pid), 0);
	cr_expect_eq(t.nr, 3);
	cr_expect_eq(t.procs[0].pid, pid);
	cr_expect(tree_has(&t, pid) && !tree_has(&t, getpid()));
	cr_expect_gt(t.procs[0].nspid, 0);
	cr_expect_gt(t.procs[0].start, 0);
	for (size_t i = 0; i < t.nr; i++)
		kill(t.procs[i].pid, SIGKILL);
	waitpid(pid, NULL, 0);
	cr_expect_eq(tree_read(&t, pid), -ESRCH);
	tree_release(&t);
}

Test(tree, own_namespaces_have_numbers)
{
	cr_expect_neq(tree_namespace(getpid(), "pid"), 0);
	cr_expect_neq(tree_namespace(getpid(), "pid"), tree_namespace(getpid(), "mnt"));
	cr_expect_eq(tree_namespace(getpid(), "none"), 0);
}

static pid_t gap_of(const pid_t *list, size_t nr)
{
	struct pids p = { .nr = nr, .pids = calloc(nr + 1, sizeof(pid_t)) };
	pid_t gap;

	for (size_t i = 0; i < nr; i++)
		p.pids[i] = list[i];
	gap = pids_widest_gap(&p);
	pids_release(&p);
	return gap;
}

Test(tree, new_pids_start_in_the_widest_gap)
{
	const pid_t low[] = { 310, 1, 305, 5000 }, high[] = { 32000, 20000 }, beyond[] = { 4000000, 400 };

	cr_expect_eq(gap_of(low, 4), 5000);
	cr_expect_eq(gap_of(high, 2), 300);
	cr_expect_eq(gap_of(beyond, 2), 400);
	cr_expect_eq(gap_of(NULL, 0), 300);
}

static void *wait_for_end(void *arg)
{
	pid_t *tid = arg;

	*tid = gettid();
	for (;;)
		pause();
	return NULL;
}

Test(tree, numbers_of_threads_are_taken, .timeout = 240)
{
	volatile pid_t tid = 0;
	struct pids pids = { 0 };
	pthread_t thread;
	struct tree t;
	bool has_thread = false, has_session = false;

	cr_assert_eq(pthread_create(&thread, NULL, wait_for_end, (void *)(uintptr_t)&tid), 0);
	while (!tid)
		usleep(1000);
	tree_init(&t);
	cr_assert_eq(tree_read(&t, getpid()), 0);
	cr_assert_eq(tree_pids(&t, &pids), 0);
	for (size_t i = 0; i < pids.nr; i++) {
		has_thread |= pids.pids[i] == tid;
		has_session |= pids.pids[i] == getsid(0);
	}
	cr_expect(has_thread && has_session);
	pids_release(&pids);
	tree_release(&t);
}

Test(tree, a_goto_by_a_plain_pid_has_another_name_elsewhere)
{
	struct tree_proc procs[] = { { .pid = 500, .nspid = 500 }, { .pid = 600, .nspid = 12 } };
	struct tree t = { .nr = 2, .procs = procs };
	struct goto_file g = { .open_as = "" };
	uint8_t pids[16];

	put_le32(pids, 500);
	put_le32(pids + 4, 4194804);
	put_le32(pids + 8, 12);
	put_le32(pids + 12, 8388620);
	cr_expect(goto_file_of("/run/cfs/proc/cluster/12/goto", &t, pids, &g));
	cr_expect_str_eq(g.open_as, "/run/cfs/proc/cluster/12/goto");
	cr_expect_str_eq(g.path, "/run/cfs/proc/cluster/8388620/goto");
	cr_expect(goto_file_of("/run/cfs/proc/cluster/500/goto", &t, pids, &g));
	cr_expect_str_eq(g.path, "/run/cfs/proc/cluster/4194804/goto");
	cr_expect(!goto_file_of("/run/cfs/proc/cluster/8388620/goto", &t, pids, &g)); /* good everywhere */
	cr_expect(!goto_file_of("/run/cfs/proc/cluster/13/goto", &t, pids, &g));
	cr_expect(!goto_file_of("/cluster/12/goto", &t, pids, &g));
	cr_expect(!goto_file_is("/run/cfs/proc/../../../tmp/12/goto"));
	cr_expect(!goto_file_is("/run/cfs/proc/cluster/12/where"));
}
