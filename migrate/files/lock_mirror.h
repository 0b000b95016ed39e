/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Repeats at home the locks that a moved job takes in its private directories (private.h).
 *
 * An overlay keeps locks to itself, and the kernel offers no way to intercept them. So cfs-home
 * polls the job's descriptors, and the home node takes the same locks on its own files
 * (home_locks.h). The job has its lock before home is asked: a conflict can only be reported.
 *
 * The same holds for the locks on directories and FIFOs in data directories (homefs.h), which the
 * kernel does not pass to a FUSE filesystem. The same scan warns of inotify watches there
 * (watches.h).
 */
#ifndef CFS_MIGRATE_LOCK_MIRROR_H
#define CFS_MIGRATE_LOCK_MIRROR_H

#include "migrate/files/home.h"

/*
 * Runs until JOB, the job's cfs-job, has ended. HOMEFS is the device of its data directories, or 0
 * if it has overlays. Returns 0 or -errno.
 */
int lock_mirror_serve(pid_t job, uint64_t homefs, int layers, struct private_base *base,
		      struct home_link *link);
/* Waits briefly until home has released the job's locks, so that its successor can take them. */
void lock_mirror_await_release(int layers);

#endif
