/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Mounts the copies of proc_copy.h on the placeholders' directories, in the job's /proc only. The
 * kernel removes such a mount with its process. For cfs-pids, which must have one thread.
 */
#ifndef CFS_MIGRATE_PIDS_PROC_MOUNTS_H
#define CFS_MIGRATE_PIDS_PROC_MOUNTS_H

#include <stdbool.h>
#include <stdint.h>

struct proc_mounts {
	int own_ns, job_ns, copies;
	bool is_inside; /* the caller is in the job's mount namespace */
	bool is_attached; /* the copies are at HOME_PIDS_DIR */
};

/* Takes both descriptors. 0 or -errno. */
int proc_mounts_init(struct proc_mounts *m, int job_ns, int copies);
void proc_mounts_release(struct proc_mounts *m);
/* Mounts the copies at HOME_PIDS_DIR, once. 0 or -errno. Call proc_mounts_leave() afterwards. */
int proc_mounts_attach(struct proc_mounts *m);
/* 0, -ENOENT if PID has no copy, or -errno. Call proc_mounts_leave() after the last one. */
int proc_mounts_cover(struct proc_mounts *m, uint32_t pid);
/* Returns to the node's mount namespace. */
void proc_mounts_leave(struct proc_mounts *m);

#endif
