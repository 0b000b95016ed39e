/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a process holds, when it ends while that is read. */
#include "migrate/process/held.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static pid_t child;

/* Replaces the C library's: the child ends between the readlink(2) and the stat(2) of its root. */
int stat(const char *restrict path, struct stat *restrict st)
{
	if (child && strstr(path, "/root") && !kill(child, SIGKILL))
		waitid(P_PID, (id_t)child, &(siginfo_t){ 0 }, WEXITED | WNOWAIT);
	return fstatat(AT_FDCWD, path, st, 0);
}

static int count(void *nr, const struct held *h)
{
	cr_assert_neq(h->mode, 0, "%s has no type", h->link);
	++*(int *)nr;
	return 0;
}

Test(held, a_process_that_has_just_ended_holds_nothing_more, .timeout = 60)
{
	int nr = 0;

	child = fork();
	if (!child) {
		alarm(60);
		pause();
	}
	cr_assert_gt(child, 0);
	cr_assert_eq(held_paths(child, count, &nr), 0);
	cr_assert_eq(nr, 2, "the program and the working directory");
	cr_assert_eq(waitpid(child, NULL, 0), child);
}
