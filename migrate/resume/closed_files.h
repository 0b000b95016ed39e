/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * After a crash, a restart does not put back the cluster's files that the job has closed. This
 * warns of those, below the working directory, that no longer fit its checkpoint. Only their dates
 * link them to the job.
 */
#ifndef CFS_MIGRATE_RESUME_CLOSED_FILES_H
#define CFS_MIGRATE_RESUME_CLOSED_FILES_H

#include "migrate/resume/directory.h"
#include "migrate/resume/slurm.h"

/* Notes the output files of this process and of JOB, so that no job warns of them. */
void closed_files_note_outputs(const struct resume_dir *d, const struct slurm_job *job);
/* Warns of a file that the last run may have written after CHECKPOINT. */
void closed_files_warn_later(const struct resume_dir *d, const char *checkpoint);

#endif
