/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes a thread execute system calls. The caller has seized it with PTRACE_O_TRACESYSGOOD, stopped
 * it, and blocked its signals. All functions block, and return 0 or -errno unless they say more.
 */
#ifndef CFS_MIGRATE_PROCESS_TRACEE_H
#define CFS_MIGRATE_PROCESS_TRACEE_H

#include <signal.h>
#include <sys/ptrace.h>

#include "migrate/process/regs.h"

/* Kinds of stops. The other ones are the number of a signal, or have an event in bits 8 and up. */
enum {
	TRACEE_SYSCALL = SIGTRAP | 0x80, /* the entry to a system call, or the exit from it */
	TRACEE_INTERRUPT = SIGTRAP | PTRACE_EVENT_STOP << 8,
	TRACEE_EXEC = SIGTRAP | PTRACE_EVENT_EXEC << 8,
};

struct tracee {
	pid_t tid;
	/*
	 * Its program will not run again, so every signal is dropped. The caller's other tracees
	 * are reaped on the way, because an execve(2) waits for them.
	 */
	bool is_expendable;
	uint64_t syscall_at;
	int held_signal; /* one that cannot be blocked, and came in between */
};

/* Sets syscall_at, for tracee_call(). 0 or -ENOEXEC. */
int tracee_find_syscall(struct tracee *t);
/* The kind of the next stop; -ESRCH: the thread has ended; -EBUSY: a signal has interrupted us. */
int tracee_wait(const struct tracee *t);
/* Lets the thread go on to the next stop of kind TRACEE_SYSCALL or TRACEE_INTERRUPT. */
int tracee_run_to(struct tracee *t, int wanted);
/*
 * Returns the result of CALL, or -errno; 0 after an execve(2) under PTRACE_O_TRACEEXEC. The
 * registers that CALL does not use are taken from REGS. None is restored afterwards.
 */
long tracee_call(struct tracee *t, struct regs regs, const struct regs_call *call);

#endif
