/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads the unit files that cfs job apply and set are given. Errors are printed. */
#ifndef CFS_CLI_JOB_FILES_H
#define CFS_CLI_JOB_FILES_H

#include "cli/job/declare.h"

/* Starts zeroed. */
struct job_files {
	struct declaration *v;
	size_t nr;
	char **paths;
	size_t nr_paths;
};

/* Each of WORDS is a file, a directory, or "-" for the standard input. */
bool job_files_read(struct job_files *f, const char *const *words, size_t nr_words);
/* Reads a new definition of JOB from the standard input, into the empty unit of D. */
bool job_files_read_replacement(const struct config_job *job, struct declaration *d);
void job_files_release(struct job_files *f);

#endif
