/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A program gets its arguments and descriptors, and its end is reported once. */
#include "common/process/spawn.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/lib/emulated.h"

static uv_loop_t loop;
static int nr_exits, last_status, last_signo;

static void exited(void *ctx, int status, int signo)
{
	cr_assert_eq(ctx, &loop);
	nr_exits++;
	last_status = status;
	last_signo = signo;
}

static void set_up(void)
{
	cr_assert_eq(uv_loop_init(&loop), 0);
}

TestSuite(spawn, .init = set_up, .timeout = 60);

static pid_t run(struct spawn_options o)
{
	pid_t pid;

	o.exited = exited;
	o.ctx = &loop;
	pid = spawn_program(&loop, &o);
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_assert_eq(uv_loop_close(&loop), 0, "a handle is left");
	return pid;
}

Test(spawn, passes_arguments_and_descriptors)
{
	char said[32] = "";
	int fds[2];

	cr_assert_eq(pipe2(fds, O_CLOEXEC), 0);
	cr_assert_gt(run((struct spawn_options){ "/bin/sh",
						 SPAWN_ARGS("sh", "-c",
							    "cat; echo $0 $PWD >&4; exit 3",
							    SPAWN_NUMBER("%x", 255)),
						 SPAWN_FDS(-1, -1, -1, -1, fds[1]), .cwd = "/" }),
		     0);
	cr_assert(nr_exits == 1 && last_status == 3 && !last_signo);
	cr_assert_gt(read(fds[0], said, sizeof(said) - 1), 0);
	cr_assert_str_eq(said, "ff /\n");
}

Test(spawn, a_detached_program_leads_its_group)
{
	run((struct spawn_options){ "/bin/sh", SPAWN_ARGS("sh", "-c", "kill -KILL -$$"),
				    .is_detached = true });
	cr_assert(nr_exits == 1 && last_signo == SIGKILL);
}

Test(spawn, a_missing_program_is_an_error_and_no_exit)
{
	cr_assert_eq(run((struct spawn_options){ "/no/such/program", SPAWN_ARGS("x") }), -ENOENT);
	cr_assert_eq(nr_exits, 0);
}

Test(spawn, a_thread_without_a_loop_gets_the_output_and_the_status)
{
	const char *args[] = { "sh", "-c", "echo out; echo noise >&2; exit 3", NULL };
	char text[16] = "";
	int ends[2], status;
	pid_t pid;

	cr_assert_eq(pipe2(ends, O_CLOEXEC), 0);
	pid = spawn_without_loop("/bin/sh", args, ends[1], true);
	cr_assert_eq(waitpid(pid, &status, 0), pid);
	cr_expect_eq(WEXITSTATUS(status), 3);
	cr_expect_eq(read(ends[0], text, sizeof(text)), 4);
	cr_expect_str_eq(text, "out\n");
}

Test(spawn, a_thread_without_a_loop_learns_that_the_program_is_missing)
{
	const char *args[] = { "program", NULL };

	skip_if_emulated("a vfork(2) that shares memory");
	cr_expect_eq(spawn_without_loop("/no/such/program", args, STDOUT_FILENO, true), -ENOENT);
}
