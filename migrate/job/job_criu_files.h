/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Descriptors that cfs-job keeps until it starts CRIU, which inherits them (JOB_CRIU_FILE). */
#ifndef CFS_MIGRATE_JOB_CRIU_FILES_H
#define CFS_MIGRATE_JOB_CRIU_FILES_H

#include <stddef.h>

/* Init to zero. */
struct job_criu_files {
	int *fds;
	size_t nr;
};

/* Keeps a duplicate of FD. Returns its number, or -errno. */
int job_criu_files_add(struct job_criu_files *f, int fd);
/* In the child, before it executes CRIU. */
void job_criu_files_pass(const struct job_criu_files *f);
void job_criu_files_close(struct job_criu_files *f);

#endif
