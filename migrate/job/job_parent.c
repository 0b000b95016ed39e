/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_parent.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <linux/sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "migrate/process/tree.h"

struct report {
	pid_t pid;
	int status;
};

static int status_of(const siginfo_t *si)
{
	return si->si_code == CLD_EXITED ? W_EXITCODE(si->si_status, 0) : si->si_status | (si->si_code == CLD_DUMPED ? WCOREFLAG : 0);
}

/* An end is told before the kernel forgets it: if somebody kills us in between, cfs-job is the child's parent, and finds it. */
static void tell_of_children(int to)
{
	siginfo_t si;

	while (si.si_pid = 0, waitid(P_ALL, 0, &si, WEXITED | WSTOPPED | WCONTINUED | WNOWAIT | __WALL) == 0 || errno == EINTR) {
		bool ended = si.si_code == CLD_EXITED || si.si_code == CLD_KILLED || si.si_code == CLD_DUMPED;
		struct report r = { si.si_pid, 0 };

		if (!si.si_pid)
			continue;
		if (ended)
			r.status = status_of(&si);
		else if (waitpid(si.si_pid, &r.status, WNOHANG | WUNTRACED | WCONTINUED | __WALL) <= 0)
			continue;
		if (write(to, &r, sizeof(r)) != sizeof(r))
			break;
		if (ended)
			waitpid(si.si_pid, NULL, __WALL);
	}
	_exit(0);
}

static void set_user(int signo, siginfo_t *info, void *context)
{
	const int saved = errno;

	(void)signo;
	(void)context;
	if (info->si_code == SI_QUEUE && !info->si_pid)
		syscall(SYS_setresuid, -1, -1, info->si_value.sival_int);
	errno = saved;
}

static void await_user(void)
{
	sigset_t set;

	sigaction(JOB_PARENT_SET_USER, &(struct sigaction){ .sa_sigaction = set_user, .sa_flags = SA_SIGINFO | SA_RESTART }, NULL);
	sigemptyset(&set);
	sigaddset(&set, JOB_PARENT_SET_USER);
	sigprocmask(SIG_UNBLOCK, &set, NULL);
}

pid_t job_clone_at(pid_t pid, unsigned levels)
{
	pid_t tids[2] = { pid, pid };
	struct clone_args args = { .exit_signal = SIGCHLD, .set_tid = (uint64_t)(uintptr_t)tids, .set_tid_size = levels };

	return (pid_t)syscall(SYS_clone3, &args, sizeof(args));
}

/* As fork(2), with the pid NUMBER (0: any) and in SESSION (0: ours). Without NUMBER, the parent learns only that it has worked. */
static pid_t fork_into(pid_t number, pid_t session)
{
	struct clone_args sibling = { .flags = CLONE_PARENT, .set_tid = number ? (uint64_t)(uintptr_t)&number : 0, .set_tid_size = number ? 1 : 0 };
	pid_t leader = session > 1 ? job_clone_at(session, 1) : -1, pid;
	int status;

	if (leader < 0)
		return number ? job_clone_at(number, 1) : fork();
	if (leader == 0)
		setsid();
	if (number == session)
		return leader;
	if (leader > 0)
		return waitpid(leader, &status, 0) == leader && !status ? number ?: leader : -1;
	/* The session outlives its leader. */
	pid = (pid_t)syscall(SYS_clone3, &sibling, sizeof(sibling));
	if (pid)
		_exit(pid < 0);
	return 0;
}

pid_t job_parent_fork(struct job_parent *p, pid_t number, pid_t session)
{
	int ends[2];
	pid_t pid;

	if (number <= 1 || pipe2(ends, O_CLOEXEC))
		return fork_into(0, session);
	pid = fork_into(number, session);
	if (pid == 0) {
		pid = fork();
		if (pid == 0)
			return 0;
		/* What the job has open must end when the job closes it. */
		dup2(ends[1], 3);
		close_range(4, ~0u, 0);
		await_user();
		tell_of_children(3);
	}
	close(ends[1]);
	if (pid < 0) {
		close(ends[0]);
		return fork();
	}
	fcntl(ends[0], F_SETFL, O_NONBLOCK);
	*p = (struct job_parent){ pid, ends[0] };
	return pid;
}

pid_t job_parent_wait(const struct job_parent *p, int *ret_status)
{
	struct report r;

	if (p->reports < 0 || read(p->reports, &r, sizeof(r)) != sizeof(r))
		return 0;
	*ret_status = r.status;
	return r.pid;
}

/* In the job's /proc a copy covers the parent's directory, so that does not list its children. */
bool job_parent_may_end(pid_t parent)
{
	_cleanup_dir_ DIR *proc = opendir("/proc");
	const pid_t session = getsid(parent);
	struct tree_proc p;

	/* In the session of cfs-job, which adopts the children, no group is orphaned. */
	if (!tree_proc_read(session, &p) && p.nspid == 1)
		return true;
	DIR_FOREACH_NUMBER(proc, pid)
		if (pid != parent && getsid(pid) == session && !tree_proc_read(pid, &p) && p.state == 'T')
			return false;
	return true;
}

void job_parent_tend(const struct job_parent *p)
{
	if (p->pid && p->is_dismissed && job_parent_may_end(p->pid))
		kill(p->pid, SIGKILL);
}
