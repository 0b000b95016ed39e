/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs job logs: prints the logs of a job's copies, and follows them across rotations. */
#ifndef CFS_CLI_JOB_LOGS_H
#define CFS_CLI_JOB_LOGS_H

#include "cli/job/view.h"

struct logs_wish {
	uint32_t copy; /* from 1; 0: all */
	uint64_t lines; /* the last so many of each; UINT64_MAX: all */
	bool follows;
};

/* WORD names the job, which may have been removed. False after a message. */
bool job_logs(const struct view *v, const char *word, const struct logs_wish *wish);

#endif
