/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The mounts of a job that came from another node (private.h). Its layers are one tmpfs, in which each private directory has its own name, and
 * which only descriptors lead to. /dev/shm is a part of it; the others are overlays of a part of it and of the view of its home.
 */
#ifndef CFS_MIGRATE_JOB_PRIVATE_H
#define CFS_MIGRATE_JOB_PRIVATE_H

#include <time.h>

#include "migrate/files/private.h"

struct job_private {
	int mounts[PRIVATE_DIRS + 1]; /* the overlays, then the view */
	size_t nr_mounts;
	time_t refreshed_s;
};

/* The LAYERS (job_dirs.h) are filled: mounts each directory that they have, above VIEW, a mount that is nowhere yet. 0 or -errno. */
int job_private_show(struct job_private *p, int layers, int view);
/* Once a second the kernel forgets the names that nobody uses, so the job finds what was made or removed at home. */
void job_private_refresh(struct job_private *p, time_t now_s);

#endif
