/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/mobility.h"

#include <errno.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/proc.h"
#include "migrate/process/rlimits.h"

/* Checkpoints store this layout. Bit 51 is free. */
enum { BALANCE_SHIFT = 48, LOCK_SHIFT = 50, TAG_SHIFT = 52, TAG = 0x4cf };

uint64_t mobility_encode(struct mobility m)
{
	uint64_t bits = (uint64_t)m.balance << BALANCE_SHIFT | (uint64_t)m.is_locked << LOCK_SHIFT |
			m.list;

	return bits ? (uint64_t)TAG << TAG_SHIFT | bits : UINT64_MAX;
}

struct mobility mobility_decode(uint64_t limit)
{
	unsigned balance = limit >> BALANCE_SHIFT & 3;

	if (limit >> TAG_SHIFT != TAG || balance > MOBILITY_UNBALANCED)
		return (struct mobility){ 0 };
	return (struct mobility){ (enum mobility_balance)balance, limit >> LOCK_SHIFT & 1,
				  limit & MOBILITY_LIST_MASK };
}

struct mobility mobility_of(pid_t pid)
{
	struct rlimit limit, all[RLIM_NLIMITS];

	if (prlimit(pid, RLIMIT_LOCKS, NULL, &limit) == 0)
		return mobility_decode(limit.rlim_cur);
	if (errno == ESRCH || !rlimits_read(pid, all))
		return (struct mobility){ 0 };
	return mobility_decode(all[RLIMIT_LOCKS].rlim_cur);
}

static int set_limit(pid_t pid, uint64_t value)
{
	struct rlimit limit;

	if (prlimit(pid, RLIMIT_LOCKS, NULL, &limit))
		return -errno;
	if (limit.rlim_max < value)
		return -ERANGE;
	limit.rlim_cur = value;
	return prlimit(pid, RLIMIT_LOCKS, &limit, NULL) ? -errno : 0;
}

/*
 * Without CAP_SYS_RESOURCE, prlimit(2) needs the real ids of the process. A child takes them on,
 * because that user may then kill or stop it.
 */
static int set_limit_as_owner(pid_t pid, uint64_t value)
{
	struct proc_status owner;
	int status, r = proc_status_read(pid, &owner);
	pid_t child;

	if (r)
		return r;
	child = fork();
	if (child < 0)
		return -errno;
	if (!child) {
		if (syscall(SYS_setresgid, owner.gid[PROC_ID_REAL], -1, -1) ||
		    syscall(SYS_setresuid, owner.uid[PROC_ID_REAL], -1, -1))
			_exit(EPERM);
		_exit(-set_limit(pid, value));
	}
	while (TEMP_FAILURE_RETRY(waitpid(child, &status, WUNTRACED)) == child) {
		if (!WIFSTOPPED(status))
			return WIFEXITED(status) ? -WEXITSTATUS(status) : -EINTR;
		kill(child, SIGKILL);
	}
	return -errno;
}

int mobility_set(pid_t pid, struct mobility m)
{
	int r = set_limit(pid, mobility_encode(m));

	return r == -EPERM ? set_limit_as_owner(pid, mobility_encode(m)) : r;
}

const char *mobility_explain(int error)
{
	if (error == -ERANGE)
		return "CFS stores this setting in the limit on file locks, whose hard limit is "
		       "too low: start the process with ulimit -x unlimited";
	if (error == -EPERM)
		return "the process has several user or group ids: set this before it starts, or "
		       "give cfsd CAP_SYS_RESOURCE";
	return strerror(-error);
}
