/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/uffd_inject.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "common/cleanup.h"
#include "common/proc.h"
#include "common/unix.h"
#include "migrate/memory/areas.h"
#include "migrate/process/regs.h"

#define STOP_TIMEOUT_S 2
#define PICK_TRIES 20
#define PICK_PAUSE_US 2000
#define SYSCALL_STOP (SIGTRAP | 0x80)
#define INTERRUPT_STOP (SIGTRAP | PTRACE_EVENT_STOP << 8)
/* Requests that older C libraries do not name. */
#define GET_RSEQ_CONFIGURATION 0x420f
#define GET_SYSCALL_USER_DISPATCH 0x4211
#define RSEQ_CS_OFFSET 8

struct tracee {
	pid_t tid;
	int mem;
	uint64_t syscall_at;
	struct regs regs;
	int held_signal; /* one that cannot be blocked, and came in between */
};

static long trace(const struct tracee *t, int request, uintptr_t address, uintptr_t data)
{
	return syscall(SYS_ptrace, request, t->tid, address, data) < 0 ? -errno : 0;
}

/* 2: it runs, so nothing is interrupted; 1: it sleeps; 0: it cannot or should not be stopped. */
static int rate_thread(pid_t pid, pid_t tid)
{
	_cleanup_free_ char *wchan = NULL;
	struct proc_stat st;
	char path[64];

	if (proc_stat_read_thread(pid, tid, &st))
		return 0;
	snprintf(path, sizeof(path), "/proc/%d/task/%d/wchan", pid, tid);
	if (!proc_load(AT_FDCWD, path, &wchan) && strstr(wchan, "request_wait_answer"))
		return 0; /* in a FUSE request */
	return st.state == 'R' ? 2 : st.state == 'S';
}

static pid_t pick_thread(pid_t pid, pid_t spared)
{
	const struct dirent *e;
	char path[64];
	pid_t best = 0;
	int rating = 0;
	DIR *d;

	snprintf(path, sizeof(path), "/proc/%d/task", pid);
	d = opendir(path);
	while (d && rating < 2 && (e = readdir(d))) {
		pid_t tid = (pid_t)strtol(e->d_name, NULL, 10);
		int its = tid > 0 && tid != spared ? rate_thread(pid, tid) : 0;

		if (its > rating) {
			rating = its;
			best = tid;
		}
	}
	if (d)
		closedir(d);
	return best;
}

/* The vDSO has such an instruction. Writing one into the code would hit the other threads. */
static int find_syscall(struct tracee *t)
{
	_cleanup_free_ char *maps = NULL;
	uint8_t code[2 * 4096];
	const uint8_t *at;
	char *line;
	uint64_t start;
	ssize_t len;

	line = areas_load(t->tid, "maps", &maps) ? NULL : strstr(maps, " [vdso]\n");
	if (!line)
		return -ENOEXEC;
	while (line > maps && line[-1] != '\n')
		line--;
	start = strtoull(line, &line, 16);
	if (strchr(line, ' ')[3] != 'x')
		return -ENOEXEC;
	len = (ssize_t)(strtoull(line + 1, NULL, 16) - start);
	len = pread(t->mem, code, (size_t)len < sizeof(code) ? (size_t)len : sizeof(code),
		    (off_t)start);
	at = len > 0 ? regs_find_syscall(code, (size_t)len) : NULL;
	if (!at)
		return -ENOEXEC;
	t->syscall_at = start + (uint64_t)(at - code);
	return 0;
}

/* The kind of the next stop, or -errno. */
static int next_stop(const struct tracee *t)
{
	int status;

	if (waitpid(t->tid, &status, __WALL) < 0)
		return errno == EINTR ? -EBUSY : -errno;
	return WIFSTOPPED(status) ? status >> 8 : -ESRCH;
}

static void on_alarm(int signo)
{
	(void)signo;
}

static int seize(struct tracee *t, pid_t pid)
{
	struct sigaction action = { .sa_handler = on_alarm };
	uintptr_t options = PTRACE_O_TRACESYSGOOD;
	struct proc_status status;
	int stop = proc_status_read_thread(pid, t->tid, &status);

	if (!stop && status.seccomp)
		options |= PTRACE_O_SUSPEND_SECCOMP;
	if (!stop)
		stop = (int)trace(t, PTRACE_SEIZE, 0, options);
	sigaction(SIGALRM, &action, NULL);
	alarm(STOP_TIMEOUT_S);
	/* A signal that comes first is passed on. */
	while (stop >= 0 && stop >> 8 == 0) {
		trace(t, PTRACE_INTERRUPT, 0, 0);
		if (stop)
			trace(t, PTRACE_CONT, 0, (uintptr_t)stop);
		stop = next_stop(t);
	}
	alarm(0);
	return stop < 0 ? stop : stop == INTERRUPT_STOP ? 0 : -EBUSY;
}

/* Lets the thread go on until it stops for WANTED. */
static int run_to(struct tracee *t, int wanted)
{
	for (;;) {
		int stop;

		if (wanted == INTERRUPT_STOP)
			trace(t, PTRACE_INTERRUPT, 0, 0);
		trace(t, wanted == SYSCALL_STOP ? PTRACE_SYSCALL : PTRACE_CONT, 0, 0);
		stop = next_stop(t);
		if (stop < 0)
			return stop;
		if (stop == wanted || (wanted == INTERRUPT_STOP && stop >> 8 == PTRACE_EVENT_STOP))
			return 0;
		if (stop == SIGSTOP)
			t->held_signal = stop;
		else if (stop >> 8 == 0 && stop != SYSCALL_STOP)
			return -EFAULT;
	}
}

static long call(struct tracee *t, long nr, uint64_t arg)
{
	struct regs regs = t->regs;
	int r;

	regs_start_call(&regs, t->syscall_at, &(struct regs_call){ nr, { arg } });
	r = regs_set(t->tid, &regs);
	r = r ? r : run_to(t, SYSCALL_STOP);
	r = r ? r : run_to(t, SYSCALL_STOP);
	r = r ? r : regs_get(t->tid, &regs);
	return r ? r : regs_result(&regs);
}

/* Lets the kernel restart the thread's call, and makes a harmless one in its place. */
static int reveal_restart(struct tracee *t)
{
	struct regs entry;
	int r = run_to(t, SYSCALL_STOP);

	r = r ? r : regs_get(t->tid, &entry);
	if (r)
		return r;
	regs_adopt_restart(&t->regs, &entry);
	regs_replace_call(&entry, &(struct regs_call){ SYS_getpid });
	r = regs_set(t->tid, &entry);
	return r ? r : run_to(t, SYSCALL_STOP);
}

static int take_uffd(struct tracee *t, int pidfd)
{
	long theirs = call(t, SYS_userfaultfd, O_CLOEXEC | O_NONBLOCK | UFFD_USER_MODE_ONLY);
	int ours;

	if (theirs < 0)
		return (int)theirs;
	ours = unix_pidfd_getfd(pidfd, (int)theirs);
	if (ours < 0)
		ours = -errno;
	call(t, SYS_close, (uint64_t)theirs);
	return ours;
}

/* Where the thread notes that it is in a restartable sequence; 0: it uses none. */
static uint64_t rseq_cs_address(const struct tracee *t)
{
	uint64_t conf[3] = { 0 };

	trace(t, GET_RSEQ_CONFIGURATION, sizeof(conf), (uintptr_t)conf);
	return conf[0] ? conf[0] + RSEQ_CS_OFFSET : 0;
}

/* Wine, for one, turns system calls from outside its own code into signals. */
static bool dispatches_syscalls(const struct tracee *t)
{
	uint64_t conf[4] = { 0 };

	trace(t, GET_SYSCALL_USER_DISPATCH, sizeof(conf), (uintptr_t)conf);
	return conf[0];
}

/* The thread's signals are blocked. */
static int take_uffd_and_rewind(struct tracee *t, int pidfd)
{
	bool hides_restart = regs_hide_restart(&t->regs, t->mem);
	struct iovec vectors;
	int r = regs_get_vectors(t->tid, &vectors);

	if (r)
		return r;
	r = hides_restart ? reveal_restart(t) : 0;
	r = r ? r : take_uffd(t, pidfd);
	/* From this kind of stop the kernel restarts the call that the thread was in. */
	run_to(t, INTERRUPT_STOP);
	regs_set(t->tid, &t->regs);
	regs_set_vectors(t->tid, vectors);
	free(vectors.iov_base);
	/* A signal that came meanwhile must find the thread inside its call, to interrupt it. */
	if (hides_restart)
		run_to(t, SYSCALL_STOP);
	return r;
}

static int borrow_thread(struct tracee *t, int pidfd)
{
	uint64_t mask, all = UINT64_MAX, rseq_at = rseq_cs_address(t), rseq_cs = 0;
	int r = regs_get(t->tid, &t->regs);

	if (!r && dispatches_syscalls(t))
		r = -EOPNOTSUPP;
	if (!r && rseq_at && pread(t->mem, &rseq_cs, sizeof(rseq_cs), (off_t)rseq_at) < 0)
		r = -errno;
	r = r ? r : find_syscall(t);
	r = r ? r : (int)trace(t, PTRACE_GETSIGMASK, sizeof(mask), (uintptr_t)&mask);
	r = r ? r : (int)trace(t, PTRACE_SETSIGMASK, sizeof(all), (uintptr_t)&all);
	if (r)
		return r;
	r = take_uffd_and_rewind(t, pidfd);
	trace(t, PTRACE_SETSIGMASK, sizeof(mask), (uintptr_t)&mask);
	/* The kernel has cleared it, and would not abort the sequence. */
	if (rseq_cs && pwrite(t->mem, &rseq_cs, sizeof(rseq_cs), (off_t)rseq_at) < 0)
		r = -errno;
	return r;
}

int uffd_inject(pid_t pid, pid_t spared)
{
	_cleanup_close_ int pidfd = unix_pidfd_open(pid), mem = -1;
	struct tracee t = { 0 };
	char path[64];
	sigset_t set;
	int r;

	if (pidfd < 0)
		return -errno;
	/* The thread would crash if we ended half way. */
	sigfillset(&set);
	sigdelset(&set, SIGALRM);
	sigprocmask(SIG_SETMASK, &set, NULL);
	for (int i = 0; i < PICK_TRIES && !(t.tid = pick_thread(pid, spared)); i++)
		usleep(PICK_PAUSE_US);
	r = t.tid ? seize(&t, pid) : -EBUSY;
	if (r)
		return r;
	snprintf(path, sizeof(path), "/proc/%d/mem", t.tid);
	t.mem = mem = open(path, O_RDWR | O_CLOEXEC);
	r = mem < 0 ? -errno : borrow_thread(&t, pidfd);
	if (t.held_signal)
		kill(pid, t.held_signal);
	trace(&t, PTRACE_DETACH, 0, 0);
	return r;
}
