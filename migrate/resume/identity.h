/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which directory belongs to a command of cfs run --resume. */
#ifndef CFS_MIGRATE_RESUME_IDENTITY_H
#define CFS_MIGRATE_RESUME_IDENTITY_H

#include "migrate/resume/directory.h"
#include "migrate/resume/options.h"
#include "migrate/resume/slurm.h"

/* Opens that directory. Returns the pipe of a sentinel (script.h), or -1 after saying why. */
int identity_claim(const struct resume_options *o, const struct slurm_job *job,
		   struct resume_dir *ret_dir);

/* The Slurm job whose run last used a directory. All is 0 or empty if none is recorded. */
struct resume_owner {
	char id[48];
	uint64_t number, nr_restarts, submitted;
	char cluster[SLURM_NAME_MAX]; /* Slurm's; several may share one directory tree */
};

struct resume_owner identity_owner(const char *dir);
/* Has DIR last served another Slurm job than JOB? */
bool identity_is_other_job(const char *dir, const struct slurm_job *job);
/* Makes JOB the owner. 0 or -errno. */
int identity_record(const struct resume_dir *d, const struct slurm_job *job);

#endif
