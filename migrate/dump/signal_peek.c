/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * CRIU's next system call is replaced by PTRACE_PEEKSIGINFO, and then made again. If cfs-migrated
 * dies in between, CRIU gets no valid answer to its hook and puts the tree back, as it does anyway.
 */
#include "migrate/dump/signal_peek.h"

#include <errno.h>
#include <stdint.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "migrate/process/tracee.h"
#include "migrate/process/tree.h"

/* Returns the status of the stop, or -ESRCH. The end of a child of ours is left to libuv. */
static int wait_stop(pid_t pid)
{
	siginfo_t info;

	while (waitid(P_PID, (id_t)pid, &info, WEXITED | WSTOPPED | WNOWAIT | __WALL))
		if (errno != EINTR)
			return -ESRCH;
	if (info.si_code == CLD_TRAPPED)
		return info.si_status;
	if (tree_parent(pid) != getpid())
		waitpid(pid, NULL, __WALL | WNOHANG);
	return -ESRCH;
}

/* Runs PID to its next entry to, or exit from, a system call. It gets its signals on the way. */
static int run_to_syscall(pid_t pid)
{
	int status = 0;

	while (status >= 0 && status != TRACEE_SYSCALL) {
		ptrace(PTRACE_SYSCALL, pid, 0, (long)(status >> 8 ? 0 : status));
		status = wait_stop(pid);
	}
	return status < 0 ? status : 0;
}

/* CRIU stands at the entry of a system call. The unused part of its stack is the buffer. */
static int peek_instead(pid_t criu, pid_t tid, struct __ptrace_peeksiginfo_args *args,
			siginfo_t *ret_infos)
{
	struct iovec ours = { args, sizeof(*args) }, theirs = ours;
	struct regs own, call;
	uint64_t args_at, infos_at;
	int r = regs_get(criu, &own);

	if (r)
		return r;
	args_at = regs_free_stack(&own) - sizeof(*args);
	infos_at = args_at - SIGNAL_PEEK_MAX * sizeof(*ret_infos);
	theirs.iov_base = (void *)(uintptr_t)args_at;
	if (process_vm_writev(criu, &ours, 1, &theirs, 1, 0) < 0)
		return -errno;
	call = own;
	regs_replace_call(&call, &(struct regs_call){ SYS_ptrace,
						      { PTRACE_PEEKSIGINFO, (unsigned)tid, args_at,
							infos_at } });
	regs_repeat_call(&own);
	r = regs_set(criu, &call);
	r = r ? r : run_to_syscall(criu);
	r = r ? r : regs_get(criu, &call);
	r = r ? r : regs_set(criu, &own);
	r = r ? r : (int)regs_result(&call);
	if (r <= 0)
		return r;
	ours = (struct iovec){ ret_infos, (size_t)r * sizeof(*ret_infos) };
	theirs = (struct iovec){ (void *)(uintptr_t)infos_at, ours.iov_len };
	if (process_vm_readv(criu, &ours, 1, &theirs, 1, 0) != (ssize_t)ours.iov_len)
		return -EFAULT;
	return r;
}

int signal_peek(pid_t criu, pid_t tid, bool shared, unsigned from,
		siginfo_t ret_infos[SIGNAL_PEEK_MAX])
{
	struct __ptrace_peeksiginfo_args args = { .off = from,
						  .flags = shared ? PTRACE_PEEKSIGINFO_SHARED : 0,
						  .nr = SIGNAL_PEEK_MAX };
	int r;

	if (ptrace(PTRACE_SEIZE, criu, 0, (long)PTRACE_O_TRACESYSGOOD))
		return -errno;
	ptrace(PTRACE_INTERRUPT, criu, 0, 0);
	r = wait_stop(criu);
	/* A signal may have stopped it first, and must not be swallowed. */
	while (r > 0 && !(r >> 8)) {
		ptrace(PTRACE_INTERRUPT, criu, 0, 0);
		ptrace(PTRACE_CONT, criu, 0, (long)r);
		r = wait_stop(criu);
	}
	if (r >= 0)
		r = run_to_syscall(criu);
	if (!r)
		r = peek_instead(criu, tid, &args, ret_infos);
	if (ptrace(PTRACE_DETACH, criu, 0, 0) && r != -ESRCH)
		wait_stop(criu); /* it was killed, and its parent learns that only after us */
	return r;
}
