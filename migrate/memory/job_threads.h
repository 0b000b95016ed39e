/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What userfaultfd does not say about a job that is being filled, from /proc. All block. */
#ifndef CFS_MIGRATE_JOB_THREADS_H
#define CFS_MIGRATE_JOB_THREADS_H

#include <stdbool.h>
#include <sys/types.h>

#include "migrate/memory/intake.h"

/*
 * A process below JOB waits in fork(2) until its event is read. Adds to AREAS those of its unfilled
 * areas whose contents the child does not get. PID is the number that INTAKE has for it, or 0 if it
 * is a later child. Returns 0, -ENOTUNIQ if several processes fit and differ, or another -errno.
 */
int job_threads_uninherited(pid_t job, const struct intake *intake, uint32_t pid,
			    struct ranges *areas);

enum { JOB_WAITERS_MAX = 16 };

/* Threads that sleep in a call which userfaultfd reports. */
struct job_waiters {
	struct tids {
		size_t nr;
		pid_t v[JOB_WAITERS_MAX];
	} freeing, forking;
};

/* Those of the processes that fit PID, as above. If there are too many, it finds none. */
struct job_waiters job_threads_waiting(pid_t job, const struct intake *intake, uint32_t pid);
/* False if every process below JOB has only one thread. */
bool job_threads_exist(pid_t job);

#endif
