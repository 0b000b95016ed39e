/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/inject.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/process/cgroup.h"
#include "migrate/process/held.h"
#include "migrate/process/tracee.h"

enum { STEP_S = 10 }; /* for one process, which takes milliseconds */
enum { SCRATCH = 256 << 10, ARGS_MAX = 128 << 10 };

struct thread {
	pid_t tid;
	bool is_leader;
};

struct injection {
	pid_t root; /* the process that is being replaced */
	struct thread *threads; /* the root's own first */
	size_t nr;
	struct tracee tracee; /* the root */
	uint64_t scratch; /* memory of its own, for what system calls read and write */
};

/* ---- all threads of the tree, stopped by us ---- */

static int add_threads(struct injection *in, pid_t pid)
{
	_cleanup_dir_ DIR *threads = tree_threads(pid);

	DIR_FOREACH_NUMBER(threads, tid)
		if (ARRAY_ADD(in->threads, in->nr, (struct thread){ tid, tid == pid }))
			return -ENOMEM;
	return 0;
}

/* No handler of theirs may run when the cgroup is thawed; and what is sent to the root from now on waits for the new program. */
static int stop_thread(pid_t tid)
{
	uint64_t all = UINT64_MAX;
	int status;

	if (ptrace(PTRACE_INTERRUPT, tid, 0, 0) || waitpid(tid, &status, __WALL) != tid)
		return -errno;
	return WIFSTOPPED(status) && !ptrace(PTRACE_SETSIGMASK, tid, sizeof(all), &all) ? 0 : -ESRCH;
}

static int stop_all(struct injection *in, const struct tree *tree)
{
	int r = 0;

	for (size_t i = 0; i < tree->nr && !r; i++)
		if (tree->procs[i].state != 'Z')
			r = add_threads(in, tree->procs[i].pid);
	for (size_t i = 0; i < in->nr && !r; i++) {
		long options = PTRACE_O_EXITKILL;

		if (in->threads[i].is_leader)
			options |= PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACEEXEC | PTRACE_O_SUSPEND_SECCOMP;
		if (ptrace(PTRACE_SEIZE, in->threads[i].tid, 0, options))
			r = -errno;
	}
	for (size_t i = 0; i < in->nr && !r; i++)
		r = stop_thread(in->threads[i].tid);
	return r;
}

/* ---- system calls of the root's ---- */

static int put(const struct injection *in, size_t at, const void *buf, size_t len)
{
	struct iovec ours = { (void *)(uintptr_t)buf, len }, theirs = { (void *)(uintptr_t)(in->scratch + at), len };

	return process_vm_writev(in->root, &ours, 1, &theirs, 1, 0) == (ssize_t)len ? 0 : -EFAULT;
}

static int get(const struct injection *in, uint64_t at, void *buf, size_t len)
{
	struct iovec ours = { buf, len }, theirs = { (void *)(uintptr_t)at, len };

	return process_vm_readv(in->root, &ours, 1, &theirs, 1, 0) == (ssize_t)len ? 0 : -EFAULT;
}

/* Its result, or that of our part in it. One that became an execve(2) gives 0. */
static long call(struct injection *in, long nr, uint64_t a, uint64_t b, uint64_t c, uint64_t d)
{
	struct regs regs;
	int r = regs_get(in->root, &regs);

	return r ? r : tracee_call(&in->tracee, regs, &(struct regs_call){ nr, { a, b, c, d, UINT64_MAX } });
}

/* ---- the steps ---- */

static int make_scratch(struct injection *in)
{
	long r = call(in, SYS_mmap, 0, SCRATCH, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS);

	if (r < 0 && r > -4096)
		return (int)r;
	in->scratch = (uint64_t)r;
	return 0;
}

/* Timers survive an execve(2), and their signals would be the new program's. */
static void end_timers(struct injection *in)
{
	struct itimerval none = { 0 };

	if (put(in, 0, &none, sizeof(none)) == 0)
		for (int which = ITIMER_REAL; which <= ITIMER_PROF; which++)
			call(in, SYS_setitimer, (uint64_t)which, in->scratch, 0, 0);
}

/* A signalfd takes thousands of signals in one call, so a full queue fits into the deputy's time limit. */
static void discard_signals(struct injection *in, int signo, unsigned count)
{
	const uint64_t set = 1ULL << (signo - 1);
	uint64_t left = count * sizeof(struct signalfd_siginfo);
	long fd, n;

	if (!left || put(in, 0, &set, sizeof(set)))
		return;
	fd = call(in, SYS_signalfd4, UINT64_MAX, in->scratch, sizeof(set), SFD_NONBLOCK);
	if (fd < 0)
		return;
	while (left && (n = call(in, SYS_read, (uint64_t)fd, in->scratch, MIN(left, SCRATCH), 0)) > 0)
		left -= (uint64_t)n;
	call(in, SYS_close, (uint64_t)fd, 0, 0, 0);
}

static int take_fds(struct injection *in, int pidfd, const struct inject_conf *conf, struct injected *ret)
{
	for (int i = 0; i < 3; i++) {
		if (conf->take[i] < 0)
			continue;
		ret->fd[i] = unix_pidfd_getfd(pidfd, conf->take[i]);
		if (ret->fd[i] < 0)
			return -errno;
		call(in, SYS_close, (uint64_t)conf->take[i], 0, 0, 0);
	}
	return 0;
}

/*
 * The deputy takes the terminal from the new program, and writes its own messages to the standard
 * error. Node.js, for one, makes its standard streams close-on-exec.
 */
static void keep_streams(struct injection *in)
{
	for (int i = 0; i < 3; i++) {
		struct held h;

		if (i == STDERR_FILENO || (held_fd(in->root, i, &h) && S_ISCHR(h.mode)))
			call(in, SYS_fcntl, (uint64_t)i, F_SETFD, 0, 0);
	}
}

/* RET_THEIRS: the number of the root's end, which is all it has open from 3 on. */
static int connect_to(struct injection *in, int pidfd, int *ret_theirs, int *ret_ours)
{
	int pair[2];
	long r;

	call(in, SYS_close_range, 3, UINT32_MAX, CLOSE_RANGE_UNSHARE, 0);
	r = call(in, SYS_socketpair, AF_UNIX, SOCK_SEQPACKET, 0, in->scratch);
	if (!r)
		r = get(in, in->scratch, pair, sizeof(pair));
	if (r)
		return (int)r;
	*ret_ours = unix_pidfd_getfd(pidfd, pair[1]);
	if (*ret_ours < 0)
		return -errno;
	call(in, SYS_close, (uint64_t)pair[1], 0, 0, 0);
	*ret_theirs = pair[0];
	return 0;
}

/* With the arguments that it has, for ps: strings first, then the vectors of pointers to them. */
static int exec_program(struct injection *in, const struct inject_conf *conf, int sock)
{
	_cleanup_free_ char *text = calloc(1, ARGS_MAX + 8192);
	_cleanup_free_ uint64_t *argv = calloc(ARGS_MAX, sizeof(*argv));
	uint64_t strings = in->scratch, vectors = in->scratch + ARGS_MAX + 8192, envp[2] = { 0 };
	size_t len, nr = 0, program, variable, max = (SCRATCH - ARGS_MAX - 8192) / 8 - 4;
	char name[32];
	int r;

	if (!text || !argv)
		return -ENOMEM;
	len = text_file_read(PROC_PATH("%d/cmdline", in->root), text, ARGS_MAX);
	for (size_t at = 0; at < len && nr < max; at += strlen(text + at) + 1)
		argv[nr++] = strings + at;
	argv[nr++] = 0;
	text_file_read(PROC_PATH("%d/comm", in->root), name, sizeof(name));
	name[strcspn(name, "\n")] = 0;
	program = len + 1;
	variable = program + (size_t)sprintf(text + program, "%.4000s", conf->program) + 1;
	len = variable + (size_t)sprintf(text + variable, "%s=%d %s", conf->variable, sock, name) + 1;
	envp[0] = strings + variable;
	r = put(in, 0, text, len);
	if (!r)
		r = put(in, vectors - in->scratch, argv, nr * sizeof(*argv));
	if (!r)
		r = put(in, vectors - in->scratch + nr * sizeof(*argv), envp, sizeof(envp));
	return r ? r : (int)call(in, SYS_execve, strings + program, vectors, vectors + nr * sizeof(*argv), 0);
}

static int turn_to(struct injection *in, pid_t pid)
{
	alarm(STEP_S);
	in->root = pid;
	in->tracee = (struct tracee){ .tid = pid, .is_expendable = true };
	return tracee_find_syscall(&in->tracee) ?: make_scratch(in);
}

/* It keeps no descriptor. The end of its parent's threads must bring it no signal. */
static int replace_descendant(struct injection *in, pid_t pid, const struct inject_conf *conf, const unsigned discard[NSIG])
{
	int r = turn_to(in, pid);

	if (r)
		return r;
	end_timers(in);
	r = (int)call(in, SYS_prctl, PR_SET_PDEATHSIG, 0, 0, 0) ?: (int)call(in, SYS_close_range, 0, UINT32_MAX, CLOSE_RANGE_UNSHARE, 0);
	for (int signo = 1; signo < NSIG && !r; signo++)
		discard_signals(in, signo, discard[signo]);
	return r ? r : exec_program(in, conf, -1);
}

static int replace(struct injection *in, const struct tree *tree, const struct inject_conf *conf, struct injected *ret)
{
	_cleanup_close_ int pidfd = unix_pidfd_open(in->root);
	int sock = -1, r = pidfd < 0 ? -errno : cgroup_freeze(conf->cgroup, false);

	for (size_t i = tree->nr; !r && i-- > 1;) {
		ret->is_replaced[i] = tree->procs[i].state != 'Z' && !replace_descendant(in, tree->procs[i].pid, conf, conf->discard[i]);
		if (!ret->is_replaced[i])
			kill(tree->procs[i].pid, SIGKILL);
	}
	if (!r)
		r = turn_to(in, tree->procs[0].pid);
	if (r)
		return r;
	end_timers(in);
	keep_streams(in);
	r = take_fds(in, pidfd, conf, ret);
	if (!r)
		r = connect_to(in, pidfd, &sock, &ret->sock);
	/* Only now is a descriptor sure to be free. */
	for (int signo = 1; signo < NSIG && !r; signo++)
		discard_signals(in, signo, conf->discard[0][signo]);
	return r ? r : exec_program(in, conf, sock);
}

int inject(const struct tree *tree, const struct inject_conf *conf, struct injected *ret)
{
	struct injection in = { .root = tree->procs[0].pid };
	int r;

	*ret = (struct injected){ -1, { -1, -1, -1 }, ret->is_replaced };
	alarm(STEP_S);
	r = stop_all(&in, tree);
	if (!r)
		r = replace(&in, tree, conf, ret);
	if (!r && ptrace(PTRACE_SETOPTIONS, in.root, 0, PTRACE_O_SUSPEND_SECCOMP | conf->trace_options))
		r = -errno;
	alarm(0);
	free(in.threads);
	return r;
}
