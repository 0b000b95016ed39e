/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The registers of a thread that we trace and have stopped, for making it execute system calls.
 * There is one implementation for each architecture.
 */
#ifndef CFS_MIGRATE_PROCESS_REGS_H
#define CFS_MIGRATE_PROCESS_REGS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <sys/user.h>

struct regs {
	struct user_regs_struct user;
#ifdef __aarch64__
	int call; /* the system call that the thread is in, or -1 */
#endif
};

struct regs_call {
	long nr;
	uint64_t args[6];
};

/* Both return 0 or -errno. -EOPNOTSUPP: it is a 32-bit thread. */
int regs_get(pid_t tid, struct regs *ret_regs);
int regs_set(pid_t tid, const struct regs *regs);

/* The first system call instruction in CODE, or NULL. */
const uint8_t *regs_find_syscall(const uint8_t *code, size_t len);
/* The thread shall make CALL by the instruction at AT, and not restart an interrupted call. */
void regs_start_call(struct regs *regs, uint64_t at, const struct regs_call *call);
/* REGS are from the entry of a system call. The thread shall make CALL instead. */
void regs_replace_call(struct regs *regs, const struct regs_call *call);
/* REGS are from the entry of a system call. Set at a later stop, they repeat that call. */
void regs_repeat_call(struct regs *regs);
long regs_result(const struct regs *regs);
/* The stack below this address is unused. */
uint64_t regs_free_stack(const struct regs *regs);

/*
 * May the thread be in an interrupted call that REGS do not describe? arm64 rewinds a thread before
 * it stops, and keeps to itself how the call continues. MEM is the thread's /proc/PID/mem.
 */
bool regs_hide_restart(const struct regs *regs, int mem);
/* For such REGS: ENTRY, from the thread's next system call, shows how it continues. */
void regs_adopt_restart(struct regs *regs, const struct regs *entry);

/*
 * The registers that a system call destroys: SVE's on arm64, none on x86-64. The caller frees
 * iov_base. Both return 0 or -errno. -EOPNOTSUPP: the thread is in SME's streaming mode.
 */
int regs_get_vectors(pid_t tid, struct iovec *ret_vectors);
int regs_set_vectors(pid_t tid, struct iovec vectors);

#endif
