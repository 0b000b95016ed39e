/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/regs.h"

#ifdef __aarch64__

#include <elf.h>
#include <errno.h>
#include <string.h>
#include <sys/ptrace.h>

#include <asm/ptrace.h>

#include "common/bytes.h"
#include "common/cleanup.h"

#define SVC 0xd4000001u
#ifndef NT_ARM_SSVE
#define NT_ARM_SSVE 0x40b
#endif

enum { SVC_LEN = 4, NUMBER_REGISTER = 8 };

static int get_set(pid_t tid, long set, void *buf, size_t len)
{
	struct iovec iov = { buf, len };

	if (ptrace(PTRACE_GETREGSET, tid, set, &iov))
		return -errno;
	return iov.iov_len == len ? 0 : -EOPNOTSUPP;
}

static int put_set(pid_t tid, long set, const void *buf, size_t len)
{
	struct iovec iov = { (void *)(uintptr_t)buf, len };

	return ptrace(PTRACE_SETREGSET, tid, set, &iov) ? -errno : 0;
}

int regs_get(pid_t tid, struct regs *ret_regs)
{
	int r = get_set(tid, NT_PRSTATUS, &ret_regs->user, sizeof(ret_regs->user));

	return r ? r : get_set(tid, NT_ARM_SYSTEM_CALL, &ret_regs->call, sizeof(ret_regs->call));
}

int regs_set(pid_t tid, const struct regs *regs)
{
	int r = put_set(tid, NT_PRSTATUS, &regs->user, sizeof(regs->user));

	return r ? r : put_set(tid, NT_ARM_SYSTEM_CALL, &regs->call, sizeof(regs->call));
}

const uint8_t *regs_find_syscall(const uint8_t *code, size_t len)
{
	for (size_t at = 0; at + SVC_LEN <= len; at += SVC_LEN)
		if (get_le32(code + at) == SVC)
			return code + at;
	return NULL;
}

void regs_start_call(struct regs *regs, uint64_t at, const struct regs_call *call)
{
	regs_replace_call(regs, call);
	regs->user.pc = at;
	regs->user.regs[NUMBER_REGISTER] = (uint64_t)call->nr;
	/* Right after an indirect branch, BTI would allow only a landing pad. */
	regs->user.pstate &= ~(uint64_t)PSR_BTYPE_MASK;
	regs->call = -1;
}

void regs_replace_call(struct regs *regs, const struct regs_call *call)
{
	regs->call = (int)call->nr;
	memcpy(regs->user.regs, call->args, sizeof(call->args));
}

void regs_repeat_call(struct regs *regs)
{
	regs->user.pc -= SVC_LEN;
	regs->call = -1;
}

long regs_result(const struct regs *regs)
{
	return (long)regs->user.regs[0];
}

uint64_t regs_free_stack(const struct regs *regs)
{
	return regs->user.sp;
}

bool regs_hide_restart(const struct regs *regs, int mem)
{
	uint32_t next;

	return pread(mem, &next, SVC_LEN, (off_t)regs->user.pc) == SVC_LEN && next == SVC;
}

/* ENTRY cannot replace REGS, because a system call stop shows a flag in place of x7. */
void regs_adopt_restart(struct regs *regs, const struct regs *entry)
{
	regs->user.regs[NUMBER_REGISTER] = entry->user.regs[NUMBER_REGISTER];
}

/* 0: the processor lacks these registers, or the thread is not using them. */
static size_t size_in_use(pid_t tid, long set)
{
	struct user_sve_header head;

	if (get_set(tid, set, &head, sizeof(head)) || head.size <= sizeof(head))
		return 0;
	return head.flags & SVE_PT_REGS_SVE ? head.size : 0;
}

int regs_get_vectors(pid_t tid, struct iovec *ret_vectors)
{
	size_t len = size_in_use(tid, NT_ARM_SVE);
	_cleanup_free_ void *buf = len ? malloc(len) : NULL;
	int r = size_in_use(tid, NT_ARM_SSVE) ? -EOPNOTSUPP : 0;

	if (!r && len)
		r = buf ? get_set(tid, NT_ARM_SVE, buf, len) : -ENOMEM;
	if (!r)
		*ret_vectors = (struct iovec){ TAKE_PTR(buf), len };
	return r;
}

int regs_set_vectors(pid_t tid, struct iovec vectors)
{
	return vectors.iov_len ? put_set(tid, NT_ARM_SVE, vectors.iov_base, vectors.iov_len) : 0;
}

#endif
