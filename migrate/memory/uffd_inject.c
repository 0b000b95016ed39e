/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/uffd_inject.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/process/tracee.h"
#include "migrate/process/tree.h"

#define STOP_TIMEOUT_S 2
#define PICK_TRIES 20
#define PICK_PAUSE_US 2000
/* Requests that older C libraries do not name. */
#define GET_RSEQ_CONFIGURATION 0x420f
#define GET_SYSCALL_USER_DISPATCH 0x4211
#define RSEQ_CS_OFFSET 8

struct thread {
	struct tracee tracee;
	int mem;
	struct regs regs; /* its own */
};

static long trace(const struct thread *t, int request, uintptr_t address, uintptr_t data)
{
	return syscall(SYS_ptrace, request, t->tracee.tid, address, data) < 0 ? -errno : 0;
}

/* 2: it runs, so nothing is interrupted; 1: it sleeps; 0: it cannot or should not be stopped. */
static int rate_thread(pid_t pid, pid_t tid)
{
	struct proc_stat st;
	char wchan[128];

	if (proc_stat_read_thread(pid, tid, &st))
		return 0;
	text_file_read(PROC_PATH("%d/task/%d/wchan", pid, tid), wchan, sizeof(wchan));
	if (strstr(wchan, "request_wait_answer"))
		return 0; /* in a FUSE request */
	return st.state == 'R' ? 2 : st.state == 'S';
}

static pid_t pick_thread(pid_t pid, pid_t spared)
{
	_cleanup_dir_ DIR *threads = tree_threads(pid);
	pid_t sleeper = 0;

	DIR_FOREACH_NUMBER(threads, tid) {
		int rating = tid != spared ? rate_thread(pid, tid) : 0;

		if (rating == 2)
			return tid;
		if (rating && !sleeper)
			sleeper = tid;
	}
	return sleeper;
}

static void on_alarm(int signo)
{
	(void)signo;
}

static int seize(struct thread *t, pid_t pid)
{
	struct sigaction action = { .sa_handler = on_alarm };
	uintptr_t options = PTRACE_O_TRACESYSGOOD;
	struct proc_status status;
	int stop = proc_status_read_thread(pid, t->tracee.tid, &status);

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
		stop = tracee_wait(&t->tracee);
	}
	alarm(0);
	return stop < 0 ? stop : stop == TRACEE_INTERRUPT ? 0 : -EBUSY;
}

static long call(struct thread *t, long nr, uint64_t arg)
{
	return tracee_call(&t->tracee, t->regs, &(struct regs_call){ nr, { arg } });
}

/* Lets the kernel restart the thread's call, and makes a harmless one in its place. */
static int reveal_restart(struct thread *t)
{
	struct regs entry;
	int r = tracee_run_to(&t->tracee, TRACEE_SYSCALL);

	r = r ? r : regs_get(t->tracee.tid, &entry);
	if (r)
		return r;
	regs_adopt_restart(&t->regs, &entry);
	regs_replace_call(&entry, &(struct regs_call){ SYS_getpid });
	r = regs_set(t->tracee.tid, &entry);
	return r ? r : tracee_run_to(&t->tracee, TRACEE_SYSCALL);
}

static int take_uffd(struct thread *t, int pidfd)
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
static uint64_t rseq_cs_address(const struct thread *t)
{
	uint64_t conf[3] = { 0 };

	trace(t, GET_RSEQ_CONFIGURATION, sizeof(conf), (uintptr_t)conf);
	return conf[0] ? conf[0] + RSEQ_CS_OFFSET : 0;
}

/* Wine, for one, turns system calls from outside its own code into signals. */
static bool dispatches_syscalls(const struct thread *t)
{
	uint64_t conf[4] = { 0 };

	trace(t, GET_SYSCALL_USER_DISPATCH, sizeof(conf), (uintptr_t)conf);
	return conf[0];
}

/* The thread's signals are blocked. */
static int take_uffd_and_rewind(struct thread *t, int pidfd)
{
	bool hides_restart = regs_hide_restart(&t->regs, t->mem);
	struct iovec vectors;
	int r = regs_get_vectors(t->tracee.tid, &vectors);

	if (r)
		return r;
	r = hides_restart ? reveal_restart(t) : 0;
	r = r ? r : take_uffd(t, pidfd);
	/* From this kind of stop the kernel restarts the call that the thread was in. */
	tracee_run_to(&t->tracee, TRACEE_INTERRUPT);
	regs_set(t->tracee.tid, &t->regs);
	regs_set_vectors(t->tracee.tid, vectors);
	free(vectors.iov_base);
	/* A signal that came meanwhile must find the thread inside its call, to interrupt it. */
	if (hides_restart)
		tracee_run_to(&t->tracee, TRACEE_SYSCALL);
	return r;
}

static int borrow_thread(struct thread *t, int pidfd)
{
	uint64_t mask, all = UINT64_MAX, rseq_at = rseq_cs_address(t), rseq_cs = 0;
	int r = regs_get(t->tracee.tid, &t->regs);

	if (!r && dispatches_syscalls(t))
		r = -EOPNOTSUPP;
	if (!r && rseq_at && pread(t->mem, &rseq_cs, sizeof(rseq_cs), (off_t)rseq_at) < 0)
		r = -errno;
	r = r ? r : tracee_find_syscall(&t->tracee);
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
	struct thread t = { 0 };
	sigset_t set;
	int r;

	if (pidfd < 0)
		return -errno;
	/* The thread would crash if we ended half way. */
	sigfillset(&set);
	sigdelset(&set, SIGALRM);
	sigprocmask(SIG_SETMASK, &set, NULL);
	for (int i = 0; i < PICK_TRIES && !(t.tracee.tid = pick_thread(pid, spared)); i++)
		usleep(PICK_PAUSE_US);
	r = t.tracee.tid ? seize(&t, pid) : -EBUSY;
	if (r)
		return r;
	t.mem = mem = open(PROC_PATH("%d/mem", t.tracee.tid), O_RDWR | O_CLOEXEC);
	r = mem < 0 ? -errno : borrow_thread(&t, pidfd);
	if (t.tracee.held_signal)
		kill(pid, t.tracee.held_signal);
	trace(&t, PTRACE_DETACH, 0, 0);
	return r;
}
