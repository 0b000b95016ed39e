/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/placeholder.h"

#include <errno.h>
#include <linux/futex.h>
#include <linux/sched.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/file.h"
#include "common/text_file.h"
#include "migrate/job/job_parent.h"
#include "migrate/pids/keeper.h"
#include "migrate/process/tree.h"

#define NO_USER UINT32_MAX

enum { EVICTION_VALUE = 0x63667370, EVICTION_TRIES = 3500, EVICTION_PAUSE_US = 1000 };
enum { PID_FIRST = 300, ASIDE_TRIES = 8 };

/* Signals stay blocked until the keeper, which traces us by then, has named a user. */
static _Noreturn void occupy(struct placeholder_user *user)
{
	sigset_t none;

	sigemptyset(&none);
	close_range(0, ~0u, 0);
	for (;;) {
		const uint32_t uid = user->wanted;

		if (uid != user->applied) {
			if (setresuid(0, 0, uid))
				_exit(1);
			sigprocmask(SIG_SETMASK, &none, NULL);
			user->applied = uid;
		}
		syscall(SYS_futex, &user->wanted, FUTEX_WAIT, uid, NULL, NULL, 0);
	}
}

/*
 * This node may be a home too. If a placeholder for a next pid used up a next pid, there would be
 * no end. A pid that is asked for does not count, and the one farthest from the next is long
 * unused.
 */
static pid_t clone_aside(pid_t pid, struct node_pids *node)
{
	pid_t tids[2] = { pid }, process = -1;
	struct clone_args args = { .exit_signal = SIGCHLD,
				   .set_tid = (uint64_t)(uintptr_t)tids,
				   .set_tid_size = 2 };

	if (!node->range) {
		node->range = text_file_number("/proc/sys/kernel/pid_max", "", 10) - PID_FIRST;
		node->last = text_file_number("/proc/sys/kernel/ns_last_pid", "", 10);
	}
	errno = EEXIST;
	for (int i = 0; i < ASIDE_TRIES && process < 0 && errno == EEXIST; i++) {
		const uint64_t far = node->range / 2 + (uint64_t)random() % (node->range / 4);

		tids[1] = (pid_t)(PID_FIRST + (node->last + far) % node->range);
		process = (pid_t)syscall(SYS_clone3, &args, sizeof(args));
	}
	return process;
}

pid_t placeholder_start(pid_t pid, struct node_pids *aside, struct placeholder_user *user,
			uint32_t uid)
{
	pid_t process;
	int r;

	user->wanted = user->applied = NO_USER;
	process = !pid ? fork() : aside ? clone_aside(pid, aside) : job_clone_at(pid, 1);
	if (process < 0)
		return -errno;
	if (process == 0)
		occupy(user);
	if (ptrace(PTRACE_SEIZE, process, 0, 0)) {
		r = -errno;
		placeholder_end(process);
		return r;
	}
	placeholder_set_user(user, uid);
	return process;
}

void placeholder_set_user(struct placeholder_user *user, uint32_t uid)
{
	if (atomic_exchange(&user->wanted, uid) != uid)
		syscall(SYS_futex, &user->wanted, FUTEX_WAKE, 1, NULL, NULL, 0);
}

void placeholder_end(pid_t process)
{
	int status;

	kill(process, SIGKILL);
	while (waitpid(process, &status, __WALL) == process && WIFSTOPPED(status))
		;
}

bool placeholder_is_quiet(pid_t process)
{
	struct proc_stat stat;

	return !proc_stat_read(process, &stat) && stat.state == 'S';
}

/* It blocks all signals but JOB_PARENT_SET_USER, which is the only one that we let through. */
int placeholder_adopt(pid_t process, uint32_t uid)
{
	const uint64_t blocked = UINT64_C(1) << (SIGCHLD - 1);
	int status;

	if (ptrace(PTRACE_SEIZE, process, 0, 0) ||
	    sigqueue(process, JOB_PARENT_SET_USER, (union sigval){ .sival_int = (int)uid }) ||
	    waitpid(process, &status, __WALL) != process)
		return -errno;
	if (!WIFSTOPPED(status))
		return -ESRCH;
	ptrace(PTRACE_SETSIGMASK, process, sizeof(blocked), &blocked);
	return ptrace(PTRACE_CONT, process, 0, (long)WSTOPSIG(status)) ? -errno : 0;
}

static pid_t find(int pid_ns, pid_t pid)
{
	_cleanup_dir_ DIR *proc = file_open_dir("/proc");
	struct tree_proc p;
	struct stat ns;

	if (fstat(pid_ns, &ns))
		return 0;
	DIR_FOREACH_NUMBER(proc, process)
		if (tree_namespace(process, "pid") == ns.st_ino && !tree_proc_read(process, &p) &&
		    p.nspid == pid)
			return tree_runs(process, KEEPER_PROGRAM) ? process : 0;
	return 0;
}

pid_t placeholder_evict(int pid_ns, pid_t pid)
{
	const pid_t process = find(pid_ns, pid);
	const bool is_asked = process && !sigqueue(process, SIGURG,
						   (union sigval){ .sival_int = EVICTION_VALUE });
	pid_t child = job_clone_at(pid, 1);

	/* The kernel frees the pid only after it has unmounted the copy in /proc. */
	for (int i = 0; is_asked && child < 0 && errno == EEXIST && i < EVICTION_TRIES; i++) {
		usleep(EVICTION_PAUSE_US);
		child = job_clone_at(pid, 1);
	}
	return child;
}

bool placeholder_is_eviction(const siginfo_t *info)
{
	return info->si_signo == SIGURG && info->si_code == SI_QUEUE && !info->si_pid &&
	       info->si_value.sival_int == EVICTION_VALUE;
}
