/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Before a restart, compares the files that the job has used with its checkpoint, and puts them
 * back. docs/design/resume.md has the rules.
 */
#ifndef CFS_MIGRATE_RESUME_FILE_RESTORE_H
#define CFS_MIGRATE_RESUME_FILE_RESTORE_H

#include "migrate/resume/file_watch.h"

struct file_restore_conf {
	bool ended_cleanly; /* The job did nothing after its checkpoint. */
	bool checks_closed; /* files of the cluster */
	bool is_other_job; /* than the Slurm job that was saved */
	bool accepts_changes;
	/* These are as in struct file_save_conf. */
	uint64_t script_began_ns;
	const char *excluded;
};

/* False after saying why the job must not continue. */
bool file_restore(struct file_watch *w, const char *checkpoint,
		  const struct file_restore_conf *conf);
/* Says that the job is stopped because PATH has changed. */
void file_restore_explain_change(const char *path);

#endif
