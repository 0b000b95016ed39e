/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a process holds, when it ends or changes while that is read. */
#include "migrate/process/held.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

static pid_t child;
static const char *fatal_path = "/root";
static int replacement = -1;

/* Replaces the C library's: the child ends between the readlink(2) and the stat(2) of that path. */
int fstatat(int dir, const char *restrict path, struct stat *restrict st, int flags)
{
	if (child && strstr(path, fatal_path) && !kill(child, SIGKILL))
		waitid(P_PID, (id_t)child, &(siginfo_t){ 0 }, WEXITED | WNOWAIT);
	if (replacement >= 0 && strstr(path, "/fd/99"))
		dup2(replacement, 99);
	return (int)syscall(SYS_newfstatat, dir, path, st, flags);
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

Test(held, the_name_and_the_attributes_are_those_of_one_file)
{
	struct held h;

	cr_assert_eq(dup2(open("/dev/null", O_RDONLY), 99), 99);
	replacement = open("/", O_RDONLY);
	cr_assert(held_fd(getpid(), 99, &h));
	cr_assert(S_ISDIR(h.mode));
	cr_assert_str_eq(h.link, "/");
}

Test(held, a_process_that_has_just_ended_maps_nothing_more, .timeout = 60)
{
	int nr = 0;

	fatal_path = "/map_files/";
	child = fork();
	if (!child) {
		alarm(60);
		pause();
	}
	cr_assert_gt(child, 0);
	cr_assert_eq(held_maps(child, count, &nr), 0);
	cr_assert_eq(nr, 0);
	cr_assert_eq(waitpid(child, NULL, 0), child);
}
