/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-job's side of cluster/local/name_reports.h. */
#ifndef CFS_MIGRATE_JOB_JOB_NAMES_H
#define CFS_MIGRATE_JOB_JOB_NAMES_H

#include <stdbool.h>
#include <sys/types.h>

#include "cluster/local/name_reports.h"

struct job_names {
	int file; /* -1: no reports are wanted */
	off_t taken; /* bytes of it */
	uint64_t next_ms;
};

/* Asks the CFS mount at DIR for reports. 0 or -errno. */
int job_names_watch(struct job_names *n, const char *dir);
/*
 * Calls FN for each new report whose `node` still exists, with that node opened as FD. Unless
 * IS_URGENT, reports collect for a moment. 0, or -errno if some are lost.
 */
int job_names_read(struct job_names *n, bool is_urgent,
		   void (*fn)(void *ctx, const struct name_report *report, int fd), void *ctx);
void job_names_release(struct job_names *n);

#endif
