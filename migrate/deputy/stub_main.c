/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-stub: what stays at home of a process that runs on another node. It has its pid, parent, group, session and terminal; a
 * parent that waits, a shell with its jobs, whoever sends a signal: they find it here. It tells its signals, and ends or stops as it
 * is told. It runs with the rights of that process, which may be anybody's, so it knows nothing of the cluster: cfs-deputy does.
 *
 * Put into the process by inject.c; static, since it shares no files with anybody's libraries, and small.
 */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "migrate/deputy/stub.h"

enum { SIGSET_LEN = 8 };

/* All 64: the C library keeps two for itself. */
static void block(int how, uint64_t set)
{
	syscall(SYS_rt_sigprocmask, how, &set, NULL, SIGSET_LEN);
}

/* Dispositions are only touched now: to set one throws away a signal that waits. */
static void suffer(int signo)
{
	signal(signo, SIG_DFL);
	raise(signo);
	block(SIG_UNBLOCK, 1ull << (signo - 1));
	block(SIG_BLOCK, 1ull << (signo - 1));
}

static void reap(void)
{
	while (waitpid(-1, NULL, WNOHANG | __WALL) > 0)
		;
}

static void end(int status)
{
	struct rlimit none = { 0 };

	reap();
	if (WIFEXITED(status))
		_exit(WEXITSTATUS(status));
	setrlimit(RLIMIT_CORE, &none); /* the process has left its own where it was */
	suffer(WTERMSIG(status));
	_exit(128 + WTERMSIG(status));
}

/* pkill(1) must not find the program's name twice. The environment, behind ARGV, gives room. */
static void take_name(char **argv, const char *name)
{
	prctl(PR_SET_NAME, name);
	for (char **arg = argv; *arg; arg++)
		memset(*arg, 0, strlen(*arg));
	if (argv[0])
		strcpy(argv[0], name);
}

/* It holds no file and no directory. Its tracer, the deputy, takes every signal from it. */
static void be_group_watcher(char **argv)
{
	syscall(SYS_close_range, 0, ~0u, 0);
	syscall(SYS_chdir, "/");
	take_name(argv, "cfs-group");
	/* Tells the deputy that the watcher is in place, and ends a watcher that has no tracer. */
	signal(SIGALRM, SIG_DFL);
	block(SIG_SETMASK, 0);
	raise(SIGALRM);
	for (;;)
		pause();
}

/* For a descendant of the moved process. Its tracer takes every signal from it too, and ends it (descendants.h). */
static void be_descendant(void)
{
	syscall(SYS_chdir, "/");
	sigaction(SIGCHLD, &(struct sigaction){ .sa_handler = SIG_DFL, .sa_flags = SA_NOCLDWAIT }, NULL);
	reap();
	block(SIG_SETMASK, 0);
	for (;;)
		pause();
}

static uint32_t nr_continued;

static void tell_signals(int from, int sock)
{
	struct signalfd_siginfo si;

	while (read(from, &si, sizeof(si)) == sizeof(si)) {
		/* Of processes that came along; those that stayed in place until they were ended are waited for here. */
		if (si.ssi_signo == SIGCHLD)
			reap();
		nr_continued += si.ssi_signo == SIGCONT;
		send(sock, &si, sizeof(si), MSG_NOSIGNAL);
	}
}

static void obey(int from, int sock, char **argv)
{
	struct stub_packet p;

	if (recv(sock, &p, sizeof(p), 0) != sizeof(p))
		end(SIGKILL);
	switch (p.order) {
	case STUB_END: end(p.value); break;
	case STUB_STOP:
		tell_signals(from, sock);
		if (p.nr_continued == nr_continued)
			suffer(p.value);
		break;
	case STUB_FRONT:
		for (int fd = 0; fd < 3 && tcsetpgrp(fd, getpgrp()); fd++)
			;
		break;
	case STUB_WATCH_GROUP:
		if (fork() == 0)
			be_group_watcher(argv);
		break;
	default: end(SIGKILL);
	}
}

int main(int argc, char **argv)
{
	const char *env = getenv(STUB_VARIABLE);
	uint64_t all = UINT64_MAX;
	char name[32] = "";
	int sock, from;

	(void)argc;
	if (!env || sscanf(env, "%d %31[^\n]", &sock, name) < 1) {
		fprintf(stderr, "cfs-stub: only cfs-deputy starts this program; see cfs-migrated(8)\n");
		return 2;
	}
	prctl(PR_SET_NAME, name);
	prctl(PR_SET_CHILD_SUBREAPER, 0);
	if (sock < 0)
		be_descendant();
	reap();
	block(SIG_SETMASK, all);
	from = (int)syscall(SYS_signalfd4, -1, &all, SIGSET_LEN, SFD_CLOEXEC | SFD_NONBLOCK);
	for (;;) {
		struct pollfd p[] = { { from, POLLIN, 0 }, { sock, POLLIN, 0 } };

		poll(p, 2, -1);
		if (p[0].revents)
			tell_signals(from, sock);
		if (p[1].revents)
			obey(from, sock, argv);
	}
}
