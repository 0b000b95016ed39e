/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A failure in `.fini` fails the run (tests/lib/teardown.c). The program runs itself to see that.
 */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/lib/emulated.h"

static void fail_as_told(void)
{
	const char *how = getenv("TEARDOWN") ?: "";

	cr_assert_str_neq(how, "assert");
	cr_expect_str_neq(how, "expect");
	if (!strcmp(how, "exit"))
		_exit(1);
}

static int status_of_run(const char *setting)
{
	const char *env[] = { setting, "ASAN_OPTIONS=detect_leaks=0", NULL };
	pid_t child = fork();
	int status;

	if (!child) {
		dup2(open("/dev/null", O_WRONLY), STDERR_FILENO);
		execle("/proc/self/exe", "test_teardown", NULL, env);
		_exit(127);
	}
	cr_assert_eq(waitpid(child, &status, 0), child);
	cr_assert(WIFEXITED(status));
	return WEXITSTATUS(status);
}

Test(teardown, a_failure_fails_the_run, .fini = fail_as_told)
{
	skip_if_emulated("to execute itself with an empty environment");

	if (getenv("TEARDOWN"))
		return;
	cr_expect_eq(status_of_run("TEARDOWN=pass"), 0);
	cr_expect_eq(status_of_run("TEARDOWN=assert"), 1);
	cr_expect_eq(status_of_run("TEARDOWN=expect"), 1);
	cr_expect_eq(status_of_run("TEARDOWN=exit"), 1);
}
