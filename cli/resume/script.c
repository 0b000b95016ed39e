/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/resume/script.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/proc.h"
#include "common/unix.h"

int script_trace(struct script *s, pid_t pid)
{
	if (ptrace(PTRACE_SEIZE, pid, 0, 0))
		return -errno;
	s->pid = pid;
	return 0;
}

void script_poll(struct script *s)
{
	int status;

	while (s->pid && waitpid(s->pid, &status, WNOHANG | __WALL) > 0) {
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
}

void script_release(struct script *s)
{
	if (s->pid && s->is_held)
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

/* The key is a lock on a file that only PID's user can open, and that nobody has to remove. */
int script_start_sentinel(pid_t pid, uint32_t key)
{
	_cleanup_close_ int file = open(PROC_PATH("%d/environ", pid), O_RDONLY | O_CLOEXEC);
	_cleanup_close_ int pidfd = unix_pidfd_open(pid);
	struct flock own = { .l_type = F_RDLCK, .l_start = key, .l_len = 1 }, other = own;
	int ends[2], status;
	pid_t child;

	other.l_type = F_WRLCK;
	if (file < 0 || pidfd < 0 || fcntl(file, F_OFD_SETLK, &own) ||
	    fcntl(file, F_OFD_GETLK, &other))
		return -errno;
	if (other.l_type != F_UNLCK)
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
