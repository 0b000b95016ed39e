/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Slurm's own srun or sbcast in a whole batch script (step.h). When Slurm ends a job, it kills the
 * steps first. The script must not take such a step for finished, and must not be saved after it.
 */
#ifndef CFS_MIGRATE_RESUME_REAL_STEP_H
#define CFS_MIGRATE_RESUME_REAL_STEP_H

#include <stdbool.h>
#include <sys/types.h>

/*
 * Runs Slurm's program of the name ARGV[0], and returns its exit status. DIR is the job's
 * directory, or NULL outside a job. If Slurm is ending the job, it waits until it is killed.
 */
int real_step_run(const char *dir, char **argv);
/* Is a process of the job in real_step_run()? */
bool real_step_is_running(const char *dir);
/* Has real_step_run() made the process group GROUP lately? */
bool real_step_has_started(const char *dir, pid_t group);

#endif
