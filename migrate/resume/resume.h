/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs run --resume: supervises one run of a job. docs/design/resume.md has the design. */
#ifndef CFS_MIGRATE_RESUME_RESUME_H
#define CFS_MIGRATE_RESUME_RESUME_H

#include "migrate/resume/options.h"

/* Returns the exit status. */
int resume_run(const struct resume_options *options);

#endif
