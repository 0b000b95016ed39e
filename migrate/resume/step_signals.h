/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Slurm sends most signals to the steps of a job, and a task that runs in place (step.h) is in
 * none. So the supervisor keeps one idle step, which reports what it gets.
 */
#ifndef CFS_MIGRATE_RESUME_STEP_SIGNALS_H
#define CFS_MIGRATE_RESUME_STEP_SIGNALS_H

#include "migrate/resume/directory.h"

#define STEP_SIGNALS_PROGRAM "cfs-signals" /* the name of cfs in that step */
#define STEP_SIGNALS_WANTED "cfs-bin/in-place" /* exists once a task has run in place */

/* Starts with -1 in `sock`. */
struct step_signals {
	pid_t srun;
	int sock;
};

/* Starts the step when it is wanted. Returns a signal that it has got, or 0. */
int step_signals_poll(struct step_signals *s, const struct resume_dir *d);
/* Sends SIGNO to all processes of the tasks that run in place. */
void step_signals_send(const struct resume_dir *d, int signo);
void step_signals_end(struct step_signals *s);
int step_signals_main(void);

#endif
