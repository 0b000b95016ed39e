/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/script.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/proc.h"
#include "common/unix.h"

/* Bytes to lock, behind those for the keys of sentinels. */
#define LOCK_WATCHES ((off_t)UINT32_MAX + 1)
#define LOCK_HOLDS (LOCK_WATCHES + 1)
#define LOCK_TRACES (LOCK_WATCHES + 2)

/* A file that only PID's user can open, and that nobody has to remove. */
static int open_locks(pid_t pid)
{
	return open(PROC_PATH("%d/environ", pid), O_RDONLY | O_CLOEXEC);
}

static int lock(int file, off_t byte, short type)
{
	return fcntl(file, F_OFD_SETLK,
		     &(struct flock){ .l_type = type, .l_start = byte, .l_len = 1 });
}

static bool other_has_lock(int file, off_t byte)
{
	struct flock other = { .l_type = F_WRLCK, .l_start = byte, .l_len = 1 };

	return !fcntl(file, F_OFD_GETLK, &other) && other.l_type != F_UNLCK;
}

/* The lock comes first, so that a tracer always has it. */
static void seize(struct script *s)
{
	lock(s->locks, LOCK_TRACES, F_RDLCK);
	s->traces = !ptrace(PTRACE_SEIZE, s->pid, 0, 0);
	if (!s->traces)
		lock(s->locks, LOCK_TRACES, F_UNLCK);
}

int script_trace(struct script *s, pid_t pid)
{
	*s = (struct script){ pid, open_locks(pid) };
	if (s->locks < 0 || lock(s->locks, LOCK_WATCHES, F_RDLCK))
		return -errno;
	seize(s);
	if (s->traces || other_has_lock(s->locks, LOCK_TRACES))
		return 0;
	s->pid = 0;
	return -EPERM;
}

void script_poll(struct script *s)
{
	int status;

	if (s->pid && !s->traces) {
		s->is_held |= other_has_lock(s->locks, LOCK_HOLDS);
		if (!other_has_lock(s->locks, LOCK_TRACES))
			seize(s);
	}
	while (s->pid && s->traces && waitpid(s->pid, &status, WNOHANG | __WALL) > 0) {
		if (!WIFSTOPPED(status))
			s->pid = 0;
		else if (status >> 16 == PTRACE_EVENT_STOP)
			ptrace(WSTOPSIG(status) == SIGTRAP ? PTRACE_CONT : PTRACE_LISTEN, s->pid, 0,
			       0);
		else if (WSTOPSIG(status) == SIGTERM)
			s->is_held = true;
		else
			ptrace(PTRACE_CONT, s->pid, 0, WSTOPSIG(status));
	}
	if (s->traces && s->is_held)
		lock(s->locks, LOCK_HOLDS, F_RDLCK);
}

void script_release(struct script *s)
{
	if (!s->pid || !s->traces || !s->is_held)
		return;
	while (other_has_lock(s->locks, LOCK_WATCHES))
		usleep(50000);
	ptrace(PTRACE_DETACH, s->pid, 0, SIGTERM);
}

/* It keeps only these descriptors, so that nobody waits for the end of its output. */
static _Noreturn void be_sentinel(int pidfd, int pipe_end, int locked)
{
	prctl(PR_SET_NAME, "cfs-sentinel");
	dup2(pidfd, 0);
	dup2(pipe_end, 1);
	dup2(locked, 2);
	close_range(3, ~0U, 0);
	_exit(chdir("/") || TEMP_FAILURE_RETRY(poll(&(struct pollfd){ 0, POLLIN }, 1, -1)) < 0);
}

int script_start_sentinel(pid_t pid, uint32_t key)
{
	_cleanup_close_ int file = open_locks(pid);
	_cleanup_close_ int pidfd = unix_pidfd_open(pid);
	int ends[2], status;
	pid_t child;

	if (file < 0 || pidfd < 0 || lock(file, key, F_RDLCK))
		return -errno;
	if (other_has_lock(file, key))
		return -EEXIST;
	if (pipe2(ends, O_CLOEXEC))
		return -errno;
	child = fork();
	if (!child) {
		setsid();
		child = fork();
		if (!child)
			be_sentinel(pidfd, ends[1], file);
		_exit(child < 0);
	}
	close(ends[1]);
	if (child > 0 && waitpid(child, &status, 0) > 0 && !status)
		return ends[0];
	close(ends[0]);
	return -EAGAIN;
}
