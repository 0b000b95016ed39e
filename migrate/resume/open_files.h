/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A restart puts back the files that the job had open for writing. Other programs may append to
 * such a file too, and must not lose their lines.
 */
#ifndef CFS_MIGRATE_RESUME_OPEN_FILES_H
#define CFS_MIGRATE_RESUME_OPEN_FILES_H

#include "migrate/resume/directory.h"
#include "wire/codec.h"

/*
 * Fills KEPT for job_load with the files that can stay as they are. Where the restart cuts off an
 * end of unknown origin, this keeps a copy. ENDED_CLEANLY: the job wrote nothing after CHECKPOINT.
 * 0 or -errno.
 */
int open_files_prepare(const struct resume_dir *d, const char *checkpoint, bool ended_cleanly,
		       struct wire_writer *kept);
/* Adds the files that a restart from that checkpoint puts back, each as le64. */
void open_files_list(const char *checkpoint_path, struct wire_writer *inodes);
/* When the job is over: removes the copies that it has written again, and warns of the others. */
void open_files_check_cuts(const struct resume_dir *d);

#endif
