/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The supervisor of a job that resumes saves and restores the job's files by itself, with its
 * user's rights (migrate/job/file_report.h). This is the part of cfs-migrated in that.
 */
#ifndef CFS_MIGRATE_MOVE_SUPERVISOR_H
#define CFS_MIGRATE_MOVE_SUPERVISOR_H

#include "migrate/guest/guest.h"

struct source;

/* If G has a caller, begins to watch its files. G has all its mounts, and does not run yet. */
void supervisor_watch(const struct guest *g);
/* Finds out whether S is a checkpoint that the supervisor has asked for. DONE gets 0 if so. */
void supervisor_ask_is_own(struct source *s, jobctl_done done);
/* For SOURCE_STAGE_DUMPED: the tree stays stopped until the supervisor has saved its files. */
void supervisor_save_files(struct source *s);

#endif
