/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * For a helper that carries data between a job and its home, and sees a pid in it: how it tells the
 * job's cfs-migrated (docs/design/pids.md).
 */
#ifndef CFS_MIGRATE_HOME_PIDS_H
#define CFS_MIGRATE_HOME_PIDS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* In the job's mount namespace. The kernel keeps this directory empty, for a mount. */
#define HOME_PIDS_DIR "/proc/fs/nfsd"
/* In there. SOCK_SEQPACKET: one question on each connection, and an int32_t as the answer. */
#define HOME_PIDS_SOCKET "socket"

enum { HOME_PIDS_TEXT_MAX = 512 }; /* a longer file is no pid file */

enum home_pids_event {
	/* Answered when the job finds home's process, if that exists. -ENOSPC: it will not. */
	HOME_PIDS_LEARNS = 1,
	/* -ESRCH: home does not know the job's process by this pid. */
	HOME_PIDS_PUBLISHES,
};

struct home_pids_question {
	uint32_t event, pid;
};

/* The pid in the text of a pid file or lock file; 0: it has none. */
uint32_t home_pids_parse(const char *text, size_t len);
/* JOB is the cfs-job. Waits some seconds at most. Returns the answer, or 0 if there is none. */
int home_pids_tell(pid_t job, enum home_pids_event event, uint32_t pid);

#endif
