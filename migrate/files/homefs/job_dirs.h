/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Mounts the data directories of a job's home node (migrate/files/homefs/homefs.h) in cfs-job. */
#ifndef CFS_MIGRATE_JOB_DIRS_H
#define CFS_MIGRATE_JOB_DIRS_H

/* Mounts the layers of a job that has moved (private.h) on /tmp, empty. A descriptor, or -errno. */
int job_dirs_make_layers(void);
/*
 * LAYERS are still mounted on /tmp, and have HOMEFS_DIRS. FS is the filesystem, mounted nowhere
 * yet; or -1 if the job is at home, where it gets the node's own directories. 0 or -errno.
 */
int job_dirs_mount(int layers, int fs);

#endif
