/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/regs.h"

#ifdef __x86_64__

#include <errno.h>
#include <string.h>
#include <sys/ptrace.h>

enum { USER_CS_64 = 0x33, RED_ZONE = 128, SYSCALL_LEN = 2 };

int regs_get(pid_t tid, struct regs *ret_regs)
{
	if (ptrace(PTRACE_GETREGS, tid, 0, &ret_regs->user))
		return -errno;
	return ret_regs->user.cs == USER_CS_64 ? 0 : -EOPNOTSUPP;
}

int regs_set(pid_t tid, const struct regs *regs)
{
	return ptrace(PTRACE_SETREGS, tid, 0, &regs->user) ? -errno : 0;
}

const uint8_t *regs_find_syscall(const uint8_t *code, size_t len)
{
	return memmem(code, len, "\x0f\x05", SYSCALL_LEN);
}

void regs_start_call(struct regs *regs, uint64_t at, const struct regs_call *call)
{
	regs_replace_call(regs, call);
	regs->user.rip = at;
	regs->user.rax = (uint64_t)call->nr;
	regs->user.orig_rax = UINT64_MAX;
}

void regs_replace_call(struct regs *regs, const struct regs_call *call)
{
	regs->user.orig_rax = (uint64_t)call->nr;
	regs->user.rdi = call->args[0];
	regs->user.rsi = call->args[1];
	regs->user.rdx = call->args[2];
	regs->user.r10 = call->args[3];
	regs->user.r8 = call->args[4];
	regs->user.r9 = call->args[5];
}

void regs_repeat_call(struct regs *regs)
{
	regs->user.rip -= SYSCALL_LEN;
	regs->user.rax = regs->user.orig_rax;
}

long regs_result(const struct regs *regs)
{
	return (long)regs->user.rax;
}

uint64_t regs_free_stack(const struct regs *regs)
{
	return regs->user.rsp - RED_ZONE;
}

bool regs_hide_restart(const struct regs *regs, int mem)
{
	(void)regs;
	(void)mem;
	return false;
}

void regs_adopt_restart(struct regs *regs, const struct regs *entry)
{
	(void)regs;
	(void)entry;
}

int regs_get_vectors(pid_t tid, struct iovec *ret_vectors)
{
	(void)tid;
	*ret_vectors = (struct iovec){ 0 };
	return 0;
}

int regs_set_vectors(pid_t tid, struct iovec vectors)
{
	(void)tid;
	(void)vectors;
	return 0;
}

#endif
