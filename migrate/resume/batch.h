/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A whole batch script as the job: its interpreter line is cfs run --resume. Slurm's copy of the
 * script has another name on each node, so the job runs a copy in its own directory.
 */
#ifndef CFS_MIGRATE_RESUME_BATCH_H
#define CFS_MIGRATE_RESUME_BATCH_H

#include "migrate/resume/directory.h"

/* In the job's directory: a symbolic link whose target is Slurm's name for the node of this run. */
#define BATCH_NODE "cfs-bin/node"

/* The word of COMMAND that names Slurm's copy, or NULL if the command is something else. */
char **batch_find_script(char **command);
/* Makes *SCRIPT name the job's copy, and sets the job's environment. 0 or -errno. */
int batch_prepare(const struct resume_dir *d, char **script);
/* As slurm_warning_seconds(), for the options at the top of SCRIPT. */
long batch_warning_seconds(const char *script);
/* Has SCRIPT the same commands as the job's copy? Its first line and #SBATCH lines may differ. */
bool batch_is_same(const struct resume_dir *d, const char *script);
/* The directory of the job, if this process is a part of such a job; else NULL. */
const char *batch_enclosing_dir(void);

#endif
