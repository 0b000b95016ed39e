/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The commands and tasks of one Slurm job, each with its directory. One that has finished keeps its
 * directory until all have, so that it does not run again after a requeue.
 */
#ifndef CFS_MIGRATE_RESUME_SIBLINGS_H
#define CFS_MIGRATE_RESUME_SIBLINGS_H

#include "migrate/resume/directory.h"
#include "migrate/resume/slurm.h"

/* Counts the checkpoints. With ONLY_UNUSED, those that no command has continued. */
unsigned siblings_count_saved(const struct resume_dir *d, bool only_unused);
/* Counts the commands that have not finished in this run, D's among them. */
unsigned siblings_count_unfinished(const struct resume_dir *d, const struct slurm_job *job);
/* Slurm will run the job again after its end, so the directories stay until then. */
void siblings_await_extra_run(const struct resume_dir *d);
bool siblings_awaits_extra_run(const struct resume_dir *d);
/* Has D's command finished in an earlier run? If it has in this run, it begins anew. */
bool siblings_take_finished(struct resume_dir *d, const struct slurm_job *job);
/* 0 or -errno. */
int siblings_mark_finished(const struct resume_dir *d, const struct slurm_job *job);
/* Removes all directories if all commands have finished in this run. */
void siblings_remove_if_finished(const struct resume_dir *d, const struct slurm_job *job);

#endif
