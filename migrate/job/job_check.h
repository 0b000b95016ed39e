/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The cfs-job of a health check. It starts in the pid namespace of the job that it checks, so it is
 * not PID 1, and must end the check's processes itself.
 */
#ifndef CFS_MIGRATE_JOB_JOB_CHECK_H
#define CFS_MIGRATE_JOB_JOB_CHECK_H

enum { JOB_CHECK_TARGET_FD = 4 }; /* a pidfd of the other job's cfs-job */

/* Enters that job's IPC namespace, and a copy of its mounts. 0 or -errno. */
int job_check_enter(void);

#endif
