/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A stopped child is made to execute system calls. */
#include "migrate/process/tracee.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "migrate/process/tree.h"
#include "tests/lib/emulated.h"

static struct tracee t;
static struct regs regs;
static int ends[2];

/* The child is stopped inside a read(2), and exits with the byte that it gets. */
static void start_child(void)
{
	const long options = PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACEEXEC | PTRACE_O_EXITKILL;
	char byte = 0;

	skip_if_emulated("ptrace");
	cr_assert_eq(pipe(ends), 0);
	t.tid = fork();
	if (!t.tid) {
		close(ends[1]);
		_exit(read(ends[0], &byte, 1) == 1 ? byte : 1);
	}
	while (tree_thread_call(t.tid, t.tid).nr != SYS_read)
		usleep(1000);
	cr_assert_eq(tree_thread_call(t.tid, t.tid).args[0], (uint64_t)ends[0]);
	cr_assert_eq(ptrace(PTRACE_SEIZE, t.tid, NULL, options), 0);
	cr_assert_eq(ptrace(PTRACE_INTERRUPT, t.tid, NULL, NULL), 0);
	cr_assert_eq(tracee_wait(&t), TRACEE_INTERRUPT);
	cr_assert_eq(regs_get(t.tid, &regs), 0);
	cr_assert_eq(tracee_find_syscall(&t), 0);
}

static long call(long nr, uint64_t arg)
{
	return tracee_call(&t, regs, &(struct regs_call){ nr, { arg } });
}

Test(tracee, gives_results_and_can_go_on, .timeout = 60)
{
	int status;

	start_child();
	cr_assert_eq(call(SYS_getpid, 0), t.tid);
	cr_assert_eq(call(SYS_close, (uint64_t)ends[1]), -EBADF);
	cr_assert_eq(tracee_run_to(&t, TRACEE_INTERRUPT), 0);
	cr_assert_eq(regs_set(t.tid, &regs), 0);
	cr_assert_eq(ptrace(PTRACE_DETACH, t.tid, NULL, NULL), 0);
	cr_assert_eq(write(ends[1], "*", 1), 1);
	cr_assert_eq(waitpid(t.tid, &status, 0), t.tid);
	cr_assert(WIFEXITED(status) && WEXITSTATUS(status) == '*');
}

Test(tracee, signals_in_between, .timeout = 60)
{
	start_child();
	kill(t.tid, SIGSTOP);
	cr_assert_eq(call(SYS_getpid, 0), t.tid);
	cr_assert_eq(t.held_signal, SIGSTOP);
	kill(t.tid, SIGUSR1);
	cr_assert_eq(call(SYS_getpid, 0), -EFAULT);
	t.is_expendable = true;
	kill(t.tid, SIGUSR1);
	cr_assert_eq(call(SYS_getpid, 0), t.tid);
	cr_assert_eq(call(SYS_exit_group, 0), -ESRCH);
}

Test(tracee, an_exec_stops_before_the_new_program, .timeout = 60)
{
	static const char *const argv[] = { "/bin/true", NULL };
	const struct regs_call exec = { SYS_execve, { (uintptr_t)argv[0], (uintptr_t)argv } };
	int status;

	start_child();
	t.is_expendable = true;
	cr_assert_eq(tracee_call(&t, regs, &exec), 0);
	cr_assert_eq(ptrace(PTRACE_DETACH, t.tid, NULL, NULL), 0);
	cr_assert_eq(waitpid(t.tid, &status, 0), t.tid);
	cr_assert(WIFEXITED(status) && !WEXITSTATUS(status));
}
