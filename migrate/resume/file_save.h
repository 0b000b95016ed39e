/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Adds the files that a stopped job has used to its checkpoint (docs/design/resume.md). */
#ifndef CFS_MIGRATE_RESUME_FILE_SAVE_H
#define CFS_MIGRATE_RESUME_FILE_SAVE_H

#include "migrate/resume/file_watch.h"

enum { FILE_PROBLEM_MAX = 1024 };

struct file_save_conf {
	uint64_t local_max; /* bytes */
	const char *excluded; /* the directory of --files, or NULL */
	bool is_whole_script; /* No line of the batch script runs again. */
	uint64_t script_began_ns; /* when this run of the batch script did; 0: not known */
};

/* Writes into the checkpoint "partial". 0, or -errno and a sentence for the user. */
int file_save(struct file_watch *w, const struct file_save_conf *conf,
	      char ret_problem[FILE_PROBLEM_MAX]);

#endif
