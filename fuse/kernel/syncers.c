/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A caller that waits for the device sleeps uninterruptibly, and /proc tells the system call only
 * of a sleeper. A running thread may be a caller on its way there. So it is watched until it
 * sleeps, or has used more processor time than that way takes.
 */
#include "fuse/kernel/syncers.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "cluster/local/pidns.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/dir.h"
#include "common/proc.h"
#include "fuse/kernel/caller.h"

enum { FIRST_PAUSE_US = 500, PAUSE_MAX_US = 20000 };
/* Of 32-bit programs. A 64-bit call with the same number only causes a needless sync. */
enum { SYNC_32 = 36, SYNCFS_I386 = 344, SYNCFS_ARM = 373 };

struct survey {
	uint64_t enough_ns; /* of processor time */
	uint64_t limit_ms;
	const atomic_bool *stop; /* If it is not NULL, the first caller also ends the survey. */
	dev_t dev;
	bool may_exist;
	struct syncers of_dev;
};

struct runner {
	uint32_t thread;
	uint64_t since_ns;
};

bool syncers_are_visible(void)
{
	return pidns_is_initial() && caller_tick_ns();
}

static bool is_on_device(uint32_t thread, int fd, dev_t dev)
{
	struct statx st;

	return !statx(AT_FDCWD, PROC_PATH("%u/fd/%d", thread, fd), AT_STATX_DONT_SYNC, 0, &st) &&
	       makedev(st.stx_dev_major, st.stx_dev_minor) == dev;
}

static bool is_sync(long number)
{
	return number == SYS_sync || number == SYS_syncfs || number == SYNC_32 ||
	       number == SYNCFS_I386 || number == SYNCFS_ARM;
}

/* False: THREAD is running. */
static bool look_at(struct survey *s, uint32_t thread)
{
	struct proc_status status;
	struct caller_call call;
	int r = proc_status_read_thread((pid_t)thread, (pid_t)thread, &status);

	if (!r && status.state != 'D')
		return status.state != 'R';
	if (!r)
		r = caller_system_call(thread, &call);
	if (r) {
		s->may_exist |= r != -EAGAIN && r != -ENODATA && !caller_is_gone(thread);
		return r != -EAGAIN;
	}
	s->may_exist |= is_sync(call.number);
	if (s->dev && call.number == SYS_syncfs && is_on_device(thread, (int)call.args[0], s->dev))
		*(status.uid[PROC_ID_FS] ? &s->of_dev.has_user : &s->of_dev.has_root) = true;
	return true;
}

static bool is_over(struct survey *s)
{
	return s->stop && (s->may_exist |= *s->stop);
}

static void watch(struct survey *s, struct runner *runners, size_t nr)
{
	uint64_t until_ms = monotonic_ms() + s->limit_ms;

	for (unsigned us = FIRST_PAUSE_US; nr && !is_over(s) && monotonic_ms() < until_ms;
	     us = MIN(2 * us, (unsigned)PAUSE_MAX_US)) {
		usleep(us);
		for (size_t i = nr; i-- > 0;)
			if (look_at(s, runners[i].thread) ||
			    caller_run_ns(runners[i].thread) >= runners[i].since_ns + s->enough_ns)
				runners[i] = runners[--nr];
	}
	s->may_exist |= nr > 0;
}

static void survey(struct survey *s)
{
	_cleanup_dir_ DIR *proc = opendir("/proc");
	_cleanup_free_ struct runner *runners = NULL;
	size_t nr = 0;

	s->may_exist = !proc;
	DIR_FOREACH_NUMBER(proc, pid) {
		_cleanup_dir_ DIR *tasks = opendir(PROC_PATH("%d/task", pid));

		s->may_exist |= !tasks && errno != ENOENT && errno != ESRCH;
		DIR_FOREACH_NUMBER(tasks, number) {
			struct runner runner = { (uint32_t)number, 0 };

			if (is_over(s))
				return;
			if (number == gettid() || look_at(s, runner.thread))
				continue;
			runner.since_ns = caller_run_ns(runner.thread);
			s->may_exist |= ARRAY_ADD(runners, nr, runner) < 0;
		}
	}
	watch(s, runners, nr);
}

/* On its way, sync(2) starts to write all other devices. A wrong answer would lose data. */
bool syncers_may_exist(const atomic_bool *stop)
{
	struct survey s = { .enough_ns = 500000000, .limit_ms = 4000, .stop = stop };

	survey(&s);
	return s.may_exist;
}

struct syncers syncers_find(dev_t dev)
{
	struct survey s = { .enough_ns = 1000000, .limit_ms = 1000, .dev = dev };

	survey(&s);
	return s.of_dev;
}
