/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/kernel/syncers.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/proc.h"
#include "fuse/kernel/caller.h"

/* A caller can lose its processor before it sleeps, and /proc tells the call only of a sleeper. */
enum { PAUSE_US = 1000, PAUSES_MAX = 1000 };

struct runner {
	uint32_t thread;
	uint64_t mark; /* for caller_went_on() */
};

static bool is_on_device(uint32_t thread, unsigned long fd, dev_t dev)
{
	struct statx st;

	return !statx(AT_FDCWD, PROC_PATH("%u/fd/%d", thread, (int)fd), AT_STATX_DONT_SYNC, 0,
		      &st) &&
	       makedev(st.stx_dev_major, st.stx_dev_minor) == dev;
}

/* False: THREAD is running. Callers sleep uninterruptibly, which `status` shows without a lock. */
static bool look_at(uint32_t thread, dev_t dev, struct syncers *found)
{
	struct proc_status status;
	struct caller_call call;
	int r;

	if (proc_status_read_thread((pid_t)thread, (pid_t)thread, &status))
		return true;
	if (status.state != 'D')
		return status.state != 'R';
	r = caller_system_call(thread, &call);
	if (!r && call.number == SYS_syncfs && is_on_device(thread, call.args[0], dev))
		*(status.uid[PROC_ID_FS] ? &found->has_user : &found->has_root) = true;
	return r != -EAGAIN;
}

struct syncers syncers_find(dev_t dev)
{
	_cleanup_dir_ DIR *proc = opendir("/proc");
	_cleanup_free_ struct runner *runners = NULL;
	struct syncers found = { 0 };
	size_t nr = 0;

	DIR_FOREACH_NUMBER(proc, pid) {
		_cleanup_dir_ DIR *tasks = opendir(PROC_PATH("%d/task", pid));

		DIR_FOREACH_NUMBER(tasks, tid)
			if (tid != gettid() && !look_at((uint32_t)tid, dev, &found))
				(void)ARRAY_ADD(runners, nr, (struct runner){ (uint32_t)tid, 0 });
	}
	for (int pauses = 0; nr && pauses < PAUSES_MAX; pauses++) {
		usleep(PAUSE_US);
		for (size_t i = nr; i-- > 0;) {
			bool went_on = caller_went_on(runners[i].thread, false, &runners[i].mark);

			if (look_at(runners[i].thread, dev, &found) || went_on)
				runners[i] = runners[--nr];
		}
	}
	return found;
}
