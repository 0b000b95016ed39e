/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files that a job opened before its undo log began, and can still map for writing. */
#ifndef CFS_MIGRATE_UNDO_OPEN_FILES_H
#define CFS_MIGRATE_UNDO_OPEN_FILES_H

#include <stdint.h>

/* Names those on device DEV to their mount. JOB is PID 1, and the job is stopped. 0 or -errno. */
int open_files_adopt(uint64_t log, uint32_t job, uint64_t dev);

#endif
