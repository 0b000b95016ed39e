/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Starts and saves a job that resumes, each in a child process. */
#ifndef CFS_MIGRATE_RESUME_LAUNCH_H
#define CFS_MIGRATE_RESUME_LAUNCH_H

#include <errno.h>
#include <stdint.h>
#include <sys/types.h>

#include "migrate/resume/directory.h"
#include "migrate/resume/options.h"

/*
 * Starts the job, from its checkpoint if it has one. Returns the pid of its stub, or -errno. Once
 * the job runs, the pipe *RET_STARTED gives its cluster pid. Otherwise the child says why, and
 * exits. REPORTS is the socket of file_watch_open().
 */
pid_t launch_job(const struct resume_options *o, const struct resume_dir *d, int reports,
		 int *ret_started);

/* Is standard input another file, or other bytes, than in the job's first run? May read it. */
bool launch_has_other_input(const struct resume_dir *d);

/* The supervisor's answer to a save that has to wait for a real step (real_step.h). */
enum { LAUNCH_STEP_RUNS = EINPROGRESS };

struct save_order {
	uint32_t cpid;
	const char *files; /* an absolute path, or NULL */
	bool is_last; /* The job ends with the checkpoint. */
	bool is_quiet;
};

/* Returns the pid of a child, or -errno. Its exit status is 0 if it has written "partial". */
pid_t launch_save(const struct resume_dir *d, const struct save_order *order);

#endif
