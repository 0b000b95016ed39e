/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_parent.h"

#include <criterion/criterion.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* One that nobody has just now, that the kernel is far from giving out, and that a test beside this one does not choose. */
static pid_t free_number(void)
{
	pid_t n = 1000 + (getpid() + 15000) % 30000;

	while (kill(n, 0) == 0)
		n++;
	return n;
}

static pid_t next_report(const struct job_parent *p, int *ret_status)
{
	pid_t pid = 0;

	for (int ms = 0; ms < 60000 && !pid; ms += 5) {
		pid = job_parent_wait(p, ret_status);
		usleep(5000);
	}
	return pid;
}

/* Ends with 0 when its parent has NUMBER. */
static void be_child(pid_t number)
{
	signal(SIGTERM, SIG_DFL);
	if (getppid() != number)
		_exit(1);
	raise(SIGSTOP);
	for (;;)
		pause();
}

static pid_t start(struct job_parent *p)
{
	pid_t number = free_number(), pid;
	int status;

	if (getuid())
		cr_skip("needs root");
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	*p = JOB_PARENT_NONE;
	pid = job_parent_fork(p, number, 0);
	if (pid == 0)
		be_child(number);
	cr_assert_eq(pid, number);
	cr_assert_eq(p->pid, number);
	pid = next_report(p, &status);
	cr_assert(WIFSTOPPED(status) && WSTOPSIG(status) == SIGSTOP, "status %x", status);
	return pid;
}

Test(job_parent, tells_what_a_parent_is_told)
{
	struct job_parent p;
	pid_t child = start(&p);
	int status;

	kill(child, SIGCONT);
	cr_assert_eq(next_report(&p, &status), child);
	cr_assert(WIFCONTINUED(status));
	kill(child, SIGTERM);
	cr_assert_eq(next_report(&p, &status), child);
	cr_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM);
	cr_assert_eq(waitpid(p.pid, &status, 0), p.pid, "he ends with his last child");
	cr_assert_eq(status, 0);
}

Test(job_parent, when_he_is_killed_the_child_is_ours)
{
	struct job_parent p;
	pid_t child = start(&p);
	int status;

	kill(p.pid, SIGKILL);
	cr_assert_eq(waitpid(p.pid, &status, 0), p.pid);
	kill(child, SIGKILL);
	cr_assert_eq(waitpid(child, &status, 0), child);
	cr_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
}

Test(job_parent, a_number_that_is_taken_is_done_without)
{
	struct job_parent p = JOB_PARENT_NONE;
	pid_t pid = job_parent_fork(&p, getpid(), 0);
	int status;

	if (pid == 0)
		_exit(7);
	cr_assert_eq(p.pid, 0);
	cr_assert_eq(waitpid(pid, &status, 0), pid);
	cr_assert_eq(WEXITSTATUS(status), 7);
}
