/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * After a crash, undoes what the job has done since its checkpoint to the cluster's files that were
 * not open then. It undoes all of that or nothing, because a script may note in one file what it
 * has appended to another (docs/design/authors.md).
 */
#ifndef CFS_MIGRATE_RESUME_LATER_UNDO_H
#define CFS_MIGRATE_RESUME_LATER_UNDO_H

#include "migrate/resume/file_restore.h"

/* SAVED is the list of the checkpoint in DIR. False after saying why the job must not continue. */
bool later_undo(const char *dir, const struct file_table *saved,
		const struct file_restore_conf *conf);

#endif
