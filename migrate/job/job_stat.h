/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Covers /proc/PID/stat of each restored process, in the job's own /proc, with a file that shows
 * its first start time and its whole CPU time (docs/design/clocks.md). A thread of cfs-job serves
 * those files through FUSE, and applies RLIMIT_CPU to the whole time.
 */
#ifndef CFS_MIGRATE_JOB_JOB_STAT_H
#define CFS_MIGRATE_JOB_JOB_STAT_H

#include <stdint.h>

#include "common/proc.h"

struct job_stat {
	int64_t pid; /* in the job */
	uint64_t start_ticks; /* of the copy: tells it from a later process with that pid */
	uint64_t shown_start_ticks; /* 0: not known */
	int64_t offset_ticks[PROC_TIMES];
};

/* JOB_STAT. FILE holds an array of the above. Call it once. 0 or -errno. */
int job_stat_cover(int file);

#endif
