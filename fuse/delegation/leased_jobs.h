/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which threads belong to a job that CFS kills when its node is cut off, and starts anew elsewhere.
 * Such a job has lost its files to its successor as if it had lost their locks.
 */
#ifndef CFS_FUSE_LEASED_JOBS_H
#define CFS_FUSE_LEASED_JOBS_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/local/jobs.h"

/* All zero at first. */
struct leased_jobs {
	struct jobs *jobs;
	struct {
		uint32_t thread, job;
	} known[64];
};

/* PID 1 of the job that THREAD is in; 0: it is in none. */
uint32_t leased_job_of(struct leased_jobs *l, const char *state_dir, uint32_t thread);
bool leased_job_has_ended(uint32_t job);
/* Thread numbers are used again in time. L stays usable. */
void leased_jobs_release(struct leased_jobs *l);

#endif
