/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * srun in a whole batch script (batch.h). Slurm would start the task outside the job, where no
 * checkpoint reaches it. So a step of one task runs in place, and any other goes to the real srun.
 */
#ifndef CFS_MIGRATE_RESUME_STEP_H
#define CFS_MIGRATE_RESUME_STEP_H

/* The main functions of cfs when it is called as srun, and as sbcast. */
int step_main(int argc, char **argv);
int step_broadcast_main(int argc, char **argv);

#endif
