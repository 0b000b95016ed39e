/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/startup.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fuse/held.h"

#define PIPE_ENV "CFS_STARTUP_PIPE" /* where the program is to write the outcome */
#define DIR_ENV "CFS_STARTUP_DIR"
#define PROC_DIR_ENV "CFS_STARTUP_PROC_DIR"

/* A daemon needs no cluster to start, so only one that hangs takes this long. */
enum { PATIENCE_MS = 60000 };

static void close_pipe(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

static void export_pipe(int fd)
{
	char text[16];

	if (fd < 0)
		return;
	fcntl(fd, F_SETFD, 0);
	snprintf(text, sizeof(text), "%d", fd);
	setenv(PIPE_ENV, text, 1);
}

static int import_pipe(void)
{
	const char *text = getenv(PIPE_ENV);
	int fd = text ? atoi(text) : -1;

	unsetenv(PIPE_ENV);
	return fd >= 0 && fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 ? fd : -1;
}

/* False: nobody reads it. The mount must survive a command that was interrupted. */
static bool send_outcome(int *fd, const char *cause)
{
	void (*handler)(int) = signal(SIGPIPE, SIG_IGN);
	char text[STARTUP_CAUSE_MAX];
	bool is_sent;

	snprintf(text, sizeof(text), "%.*s", (int)sizeof(text) - 1, cause);
	is_sent = *fd >= 0 && write(*fd, text, strlen(text) + 1) > 0;
	signal(SIGPIPE, handler);
	close_pipe(fd);
	return is_sent;
}

/* 0; -EPIPE: the writer has ended without one; -ETIMEDOUT. */
static int receive_outcome(struct startup *s, int timeout_ms, char cause[STARTUP_CAUSE_MAX])
{
	struct pollfd p = { .fd = s->from, .events = POLLIN };
	ssize_t n;
	int ready;

	do
		ready = poll(&p, 1, timeout_ms);
	while (ready < 0 && errno == EINTR);
	n = ready > 0 ? read(s->from, cause, STARTUP_CAUSE_MAX) : 0;
	close_pipe(&s->from);
	if (n <= 0)
		return ready ? -EPIPE : -ETIMEDOUT;
	cause[n - 1] = '\0';
	return 0;
}

static void print_failure(const struct startup *s, const char *cause)
{
	fprintf(stderr, "mount.fuse.cfs: cannot mount on %s: %s\n", s->dir, cause);
}

/* ---- the command ---- */

int startup_init(struct startup *s, const char *dir, const char *proc_dir, bool is_forking)
{
	int fds[2] = { -1, -1 };
	int r = is_forking && pipe2(fds, O_CLOEXEC) < 0 ? -errno : 0;

	s->from = fds[0];
	s->to = fds[1];
	snprintf(s->dir, sizeof(s->dir), "%s", dir);
	snprintf(s->proc_dir, sizeof(s->proc_dir), "%s", proc_dir);
	return r;
}

void startup_export(const struct startup *s)
{
	unsetenv(PIPE_ENV);
	export_pipe(s->to);
	setenv(DIR_ENV, s->dir, 1);
	setenv(PROC_DIR_ENV, s->proc_dir, 1);
}

void startup_fail(struct startup *s, const char *cause)
{
	umount2(s->proc_dir, MNT_DETACH);
	rmdir(s->proc_dir);
	umount2(s->dir, MNT_DETACH);
	if (!send_outcome(&s->to, cause))
		print_failure(s, cause);
}

bool startup_await_holder(struct startup *s)
{
	char cause[STARTUP_CAUSE_MAX];

	close_pipe(&s->to);
	if (receive_outcome(s, -1, cause) < 0) {
		startup_fail(s, "cfs-holder ended before it had started the daemon");
		return false;
	}
	if (*cause)
		print_failure(s, cause);
	return !*cause;
}

/* ---- cfs-holder ---- */

static void import_path(const char *name, char path[PATH_MAX])
{
	const char *value = getenv(name);

	snprintf(path, PATH_MAX, "%s", value ? value : "");
	unsetenv(name);
}

int startup_import(struct startup *s)
{
	int fds[2];

	s->to = import_pipe();
	import_path(DIR_ENV, s->dir);
	import_path(PROC_DIR_ENV, s->proc_dir);
	if (pipe2(fds, O_CLOEXEC) < 0)
		return -errno;
	s->from = fds[0];
	export_pipe(fds[1]);
	return 0;
}

void startup_describe_end(int error, int status, char cause[STARTUP_CAUSE_MAX])
{
	if (error == -ETIMEDOUT)
		snprintf(cause, STARTUP_CAUSE_MAX, "the daemon did not start within %d s",
			 PATIENCE_MS / 1000);
	else if (WIFSIGNALED(status))
		snprintf(cause, STARTUP_CAUSE_MAX, "the daemon died at its start: %s",
			 strsignal(WTERMSIG(status)));
	else
		snprintf(cause, STARTUP_CAUSE_MAX, "the daemon exited at its start with status %d",
			 WEXITSTATUS(status));
}

bool startup_await_daemon(struct startup *s, pid_t daemon)
{
	int daemons_end, r, status = 0;
	char cause[STARTUP_CAUSE_MAX];

	if (daemon < 0) {
		snprintf(cause, sizeof(cause), "cannot start the daemon: %s", strerror(-daemon));
		goto failed;
	}
	daemons_end = import_pipe();
	close_pipe(&daemons_end);
	r = receive_outcome(s, PATIENCE_MS, cause);
	if (r == 0 && !*cause) {
		send_outcome(&s->to, "");
		return true;
	}
	kill(daemon, SIGKILL);
	waitpid(daemon, &status, 0);
	if (r < 0)
		startup_describe_end(r, status, cause);
failed:
	held_close_imported();
	startup_fail(s, cause);
	return false;
}

/* ---- a daemon ---- */

bool startup_report(const char *cause)
{
	int fd = import_pipe();

	return fd >= 0 && send_outcome(&fd, cause ? cause : "");
}
