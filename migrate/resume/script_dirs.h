/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A batch script may make a new directory in each run, as with `export WORK=$(mktemp -d)`. The job
 * keeps the directory of its first run, but the script's other lines use that of the present run.
 */
#ifndef CFS_MIGRATE_RESUME_SCRIPT_DIRS_H
#define CFS_MIGRATE_RESUME_SCRIPT_DIRS_H

#include "migrate/resume/file_watch.h"

/* BEGAN_NS is when this run of the script began. With 0 these functions do nothing. */

/* Before the first start: notes the variables that name such directories. 0 or -errno. */
int script_dirs_note(const struct resume_dir *d, uint64_t began_ns);
/* Before a restart: a missing old directory becomes a copy of the new one. False after a message.
 */
bool script_dirs_provide(const struct resume_dir *d, uint64_t began_ns);
/* After the job's end: moves its files to the new directories. False after a message. */
bool script_dirs_deliver(struct file_watch *w, uint64_t began_ns);

#endif
