/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Notices when a process lists the /proc of a job, as ps and pgrep do. */
#ifndef CFS_MIGRATE_PIDS_SEARCHES_H
#define CFS_MIGRATE_PIDS_SEARCHES_H

#include <sys/types.h>
#include <uv.h>

/* The owner sets the first three members, and zeroes the rest. */
struct pids_searches {
	uv_loop_t *loop;
	void (*listed)(void *ctx, dev_t proc, pid_t by);
	void *ctx;
	int fanotify; /* one for all jobs, because a user may have only a few */
	uv_poll_t poll;
};

/* Watches the /proc of the cfs-job JOB until the job ends. Returns its device, or 0 on failure. */
dev_t pids_searches_watch(struct pids_searches *s, pid_t job);

#endif
