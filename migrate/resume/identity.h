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

#endif
