/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-migrated resets the files that the job had open for writing. This tells it what only the
 * supervisor knows about them.
 */
#ifndef CFS_MIGRATE_RESUME_OPEN_FILES_H
#define CFS_MIGRATE_RESUME_OPEN_FILES_H

#include "migrate/resume/file_restore.h"

/* Fills KEPT for job_load. 0 or -errno. */
int open_files_describe(const struct resume_dir *d, const char *checkpoint,
			const struct file_restore_conf *conf, struct wire_writer *kept);

#endif
