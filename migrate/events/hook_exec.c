/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/events/hook_exec.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/input.h"
#include "common/process/crlf.h"
#include "common/unix.h"

struct output {
	char text[400];
	size_t len;
};

static void exec_child(const char *path, int out)
{
	setpgid(0, 0);
	signal(SIGPIPE, SIG_DFL);
	if (dup2(out, STDOUT_FILENO) >= 0 && dup2(out, STDERR_FILENO) >= 0) {
		close_range(STDERR_FILENO + 1, ~0u, 0);
		/* Unlike execl(), this gives a script without #! to the shell. */
		execlp(path, path, (char *)NULL);
	}
	dprintf(STDERR_FILENO, "it or its interpreter cannot be executed: %s", strerror(errno));
	_exit(127);
}

/* Keeps the start of the output, and discards the rest. False at its end. */
static bool collect(int fd, struct output *out)
{
	char buf[16384];
	ssize_t n = read(fd, buf, sizeof(buf));

	for (ssize_t i = 0; i < n && out->len < sizeof(out->text); i++)
		out->text[out->len++] = (char)(strchr("\r\n\t", buf[i]) ? ' ' : buf[i]);
	return n > 0;
}

/* Does not wait for the end of the output, which a child in the background may keep open. */
static int await_exit(pid_t pid, int fd, unsigned timeout_s, struct output *out)
{
	uint64_t deadline = monotonic_ms() + (uint64_t)timeout_s * 1000;
	_cleanup_close_ int pidfd = unix_pidfd_open(pid);
	struct pollfd fds[] = { { .fd = pidfd, .events = POLLIN }, { .fd = fd, .events = POLLIN } };
	int status;

	if (pidfd < 0)
		return -errno;
	while (!fds[0].revents) {
		uint64_t now = monotonic_ms();

		if (now >= deadline)
			return -ETIMEDOUT;
		if (poll(fds, 2, (int)(deadline - now)) < 0 && errno != EINTR)
			return -errno;
		if (fds[1].revents && !collect(fd, out))
			fds[1].fd = -1;
	}
	return waitpid(pid, &status, 0) < 0 ? -errno : status;
}

/* Returns the wait status, or -errno. */
static int run(const char *path, unsigned timeout_s, struct output *out)
{
	int ends[2], r;
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC) < 0)
		return -errno;
	pid = fork();
	if (pid == 0)
		exec_child(path, ends[1]);
	r = pid < 0 ? -errno : 0;
	close(ends[1]);
	if (pid > 0) {
		setpgid(pid, pid);
		r = await_exit(pid, ends[0], timeout_s, out);
		/* No wait follows: the hook may be in an uninterruptible sleep. */
		if (r < 0)
			kill(-pid, SIGKILL);
	}
	close(ends[0]);
	return r;
}

bool hook_exec(const char *path, unsigned timeout_s, char ret_reason[HOOK_REASON_MAX])
{
	struct output out = { 0 };
	int r = run(path, timeout_s, &out);
	/* Not after a timeout: the hook's filesystem may hang. */
	const char *fault = r > 0 ? crlf_check_script(path).text : NULL;
	struct text said = input_trim(text_of(out.text, out.len));
	char cause[160];

	if (r == 0)
		return true;
	if (r == -ETIMEDOUT)
		snprintf(cause, sizeof(cause), "killed at its time limit of %u s", timeout_s);
	else if (r < 0)
		snprintf(cause, sizeof(cause), "cannot run it: %s", strerror(-r));
	else if (WIFSIGNALED(r))
		snprintf(cause, sizeof(cause), "killed by signal %d", WTERMSIG(r));
	else
		snprintf(cause, sizeof(cause), "exit status %d%s%s", WEXITSTATUS(r),
			 fault ? "; " : "", fault ?: "");
	if (text_len(said))
		format_line(ret_reason, HOOK_REASON_MAX, "%.*s (%s)", (int)text_len(said), said.p,
			    cause);
	else
		format_line(ret_reason, HOOK_REASON_MAX, "%s", cause);
	return false;
}
