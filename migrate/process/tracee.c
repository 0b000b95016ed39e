/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/tracee.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>

#include "common/cleanup.h"
#include "common/process/proc_maps.h"

static int find_in_code(struct tracee *t, uint64_t start, size_t size)
{
	_cleanup_close_ int mem = open(PROC_PATH("%d/mem", t->tid), O_RDONLY | O_CLOEXEC);
	_cleanup_free_ uint8_t *code = malloc(size);
	ssize_t len = code ? pread(mem, code, size, (off_t)start) : 0;
	const uint8_t *at = len > 0 ? regs_find_syscall(code, (size_t)len) : NULL;

	if (!at)
		return -ENOEXEC;
	t->syscall_at = start + (uint64_t)(at - code);
	return 0;
}

/* The vDSO has such an instruction. Writing one into the code would hit the other threads. */
int tracee_find_syscall(struct tracee *t)
{
	PROC_MAPS_FOREACH(t->tid, map)
		if (!strcmp(map.name, "[vdso]") && map.mode[2] == 'x')
			return find_in_code(t, map.start, map.end - map.start);
	return -ENOEXEC;
}

int tracee_wait(const struct tracee *t)
{
	int status;
	pid_t tid;

	do
		tid = waitpid(t->is_expendable ? -1 : t->tid, &status, __WALL);
	while (tid > 0 && tid != t->tid);
	if (tid < 0)
		return errno == EINTR ? -EBUSY : -ESRCH;
	return WIFSTOPPED(status) ? status >> 8 : -ESRCH;
}

/* Sets REGS, unless it is NULL, at each stop on the way. Returns 1 after an execve(2). */
static int run_to(struct tracee *t, int wanted, const struct regs *regs)
{
	for (;;) {
		int stop, r = regs ? regs_set(t->tid, regs) : 0;

		if (r)
			return r;
		if (wanted == TRACEE_INTERRUPT)
			ptrace(PTRACE_INTERRUPT, t->tid, NULL, NULL);
		if (ptrace(wanted == TRACEE_SYSCALL ? PTRACE_SYSCALL : PTRACE_CONT, t->tid, NULL,
			   NULL))
			return -ESRCH;
		stop = tracee_wait(t);
		if (stop < 0)
			return stop;
		if (stop == wanted ||
		    (wanted == TRACEE_INTERRUPT && stop >> 8 == PTRACE_EVENT_STOP))
			return 0;
		if (stop == TRACEE_EXEC)
			return 1;
		if (stop == SIGSTOP)
			t->held_signal = stop;
		else if (stop >> 8 == 0 && stop != TRACEE_SYSCALL && !t->is_expendable)
			return -EFAULT;
	}
}

int tracee_run_to(struct tracee *t, int wanted)
{
	return run_to(t, wanted, NULL);
}

long tracee_call(struct tracee *t, struct regs regs, const struct regs_call *call)
{
	int r;

	regs_start_call(&regs, t->syscall_at, call);
	r = run_to(t, TRACEE_SYSCALL, &regs);
	r = r ? r : run_to(t, TRACEE_SYSCALL, NULL);
	if (r > 0)
		return 0;
	r = r ? r : regs_get(t->tid, &regs);
	return r ? r : regs_result(&regs);
}
