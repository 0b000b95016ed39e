/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Warns of files that a job may have written and closed after its last checkpoint. */
#ifndef CFS_CLI_RESUME_LATER_FILES_H
#define CFS_CLI_RESUME_LATER_FILES_H

#include "cli/resume/directory.h"

/* Looks below the working directory, before the restart from CHECKPOINT. */
void later_files_warn(const struct resume_dir *d, const char *checkpoint);

#endif
