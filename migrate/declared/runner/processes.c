/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/runner/processes.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"

enum { EXIT_CANNOT_RUN = 126, EXIT_NOT_FOUND = 127 };

static bool fail(const char *what)
{
	print_error("cfs: cannot %s: %s\n", what, strerror(errno));
	return false;
}

bool processes_init(struct processes *p)
{
	static const int wanted[] = { SIGCHLD, SIGTERM, SIGINT,	 SIGQUIT,
				      SIGHUP,  SIGUSR1, SIGUSR2, SIGWINCH };
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < ARRAY_LEN(wanted); i++)
		sigaddset(&set, wanted[i]);
	sigprocmask(SIG_BLOCK, &set, NULL);
	*p = (struct processes){ signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK), -1 };
	return (p->signals >= 0 && !prctl(PR_SET_CHILD_SUBREAPER, 1)) || fail("watch processes");
}

/* The kernel chooses an abstract name. */
bool processes_listen(struct processes *p)
{
	struct sockaddr_un name = { AF_UNIX };
	socklen_t len = sizeof(name) - 1;

	p->notify = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (p->notify < 0 || bind(p->notify, (struct sockaddr *)&name, sizeof(name.sun_family)) ||
	    getsockname(p->notify, (struct sockaddr *)&name, &len))
		return fail("make the socket for notifications");
	name.sun_path[0] = '@';
	return !setenv("NOTIFY_SOCKET", name.sun_path, true);
}

void processes_execute(const struct wire_writer *argv)
{
	const char **words = NULL;
	size_t nr = 0;
	sigset_t none;
	int error;

	WORDS_FOREACH(word, argv)
	if (ARRAY_ADD(words, nr, word))
		abort();
	if (argv->err || !nr || ARRAY_ADD(words, nr, NULL)) {
		print_error("cfs: the command is empty or too long: check its variables\n");
		_exit(EXIT_CANNOT_RUN);
	}
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	prctl(PR_SET_CHILD_SUBREAPER, 0);
	execvp(*words, (char *const *)(uintptr_t)words);
	error = errno;
	print_error("cfs: %s: %s%s\n", *words, strerror(error),
		    error == ENOENT ? ": install it on each node that may run the job" : "");
	_exit(error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN);
}

pid_t processes_start(const struct wire_writer *argv, int output)
{
	const pid_t pid = fork();

	if (pid < 0) {
		fail("start a process");
		exit(EXIT_CANNOT_RUN);
	}
	setpgid(pid, 0);
	if (pid)
		return pid;
	dup2(output, STDOUT_FILENO);
	processes_execute(argv);
}

static void reap(struct processes *p)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		if (pid == p->command) {
			p->command = 0;
			p->command_status = status;
		} else if (pid == p->step) {
			p->step = 0;
			p->step_status = status;
		}
	}
	p->has_children = pid == 0;
}

static void take_signals(struct processes *p)
{
	struct signalfd_siginfo info;

	while (read(p->signals, &info, sizeof(info)) == sizeof(info)) {
		const int signo = (int)info.ssi_signo;

		if (signo == SIGTERM || signo == SIGINT || signo == SIGQUIT)
			p->must_stop = true;
		else if (signo != SIGCHLD && p->command)
			kill(p->command, signo);
	}
}

/* A job with that socket could not move, so it is closed as soon as it has served. */
static void take_messages(struct processes *p)
{
	char text[4096] = "\n";
	ssize_t len;

	while (p->notify >= 0 && (len = recv(p->notify, text + 1, sizeof(text) - 2, 0)) >= 0) {
		text[len + 1] = 0;
		p->is_ready |= strstr(text, "\nREADY=1") != NULL;
		if (p->is_ready)
			close(TAKE_FD(p->notify));
	}
}

bool processes_wait(struct processes *p, uint64_t deadline_ms)
{
	struct pollfd fds[] = { { p->signals, POLLIN }, { p->notify, POLLIN } };
	const uint64_t now_ms = monotonic_ms();

	if (now_ms >= deadline_ms)
		return false;
	poll(fds, ARRAY_LEN(fds), (int)MIN(deadline_ms - now_ms, INT32_MAX));
	take_signals(p);
	take_messages(p);
	reap(p);
	return true;
}

int processes_run(struct processes *p, const struct wire_writer *argv, int output)
{
	if (p->must_stop && !p->deadline_ms)
		return PROCESS_UNFINISHED;
	p->step = processes_start(argv, output);
	while (p->step && (p->deadline_ms || !p->must_stop) &&
	       processes_wait(p, p->deadline_ms ?: PROCESS_NO_DEADLINE))
		;
	if (!p->step)
		return p->step_status;
	killpg(p->step, SIGKILL);
	p->step = 0;
	return PROCESS_UNFINISHED;
}

int processes_ask(struct processes *p, const char *const *words, char *ret_output, size_t size)
{
	_cleanup_close_ int output = memfd_create("output", MFD_CLOEXEC);
	struct wire_writer argv = { 0 };
	ssize_t len;
	int status;

	for (; *words; words++)
		words_add(&argv, *words);
	status = processes_run(p, &argv, output);
	wire_writer_release(&argv);
	if (ret_output) {
		len = pread(output, ret_output, size - 1, 0);
		while (len > 0 && strchr(" \n", ret_output[len - 1]))
			len--;
		ret_output[MAX(len, 0)] = 0;
	}
	return status;
}
