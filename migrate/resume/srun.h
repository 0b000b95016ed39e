/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The srun processes of a Slurm job. They pass on what its tasks write to their pipes. */
#ifndef CFS_MIGRATE_RESUME_SRUN_H
#define CFS_MIGRATE_RESUME_SRUN_H

#include <stdbool.h>
#include <sys/types.h>

#include "migrate/resume/slurm.h"

/*
 * May srun put a task's standard output (if OUT) or error (if ERR) behind that of earlier runs?
 * Only tasks on srun's node can tell. Elsewhere the first task assumes so.
 */
bool srun_may_append(const struct slurm_job *job, bool out, bool err);

#endif
