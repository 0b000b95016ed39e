/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * On each node, the lease for declared jobs is a process, cfs-lease: the jobs live as long as it
 * does (docs/design/declared-jobs.md). cfsd sends it each grant of the leader as a datagram.
 */
#ifndef CFS_CLUSTER_LOCAL_JOB_LEASE_H
#define CFS_CLUSTER_LOCAL_JOB_LEASE_H

#include <stdint.h>

#define JOB_LEASE_SOCKET "/run/cfs/job-lease"
/* cfs-lease locks the byte at the offset of its epoch, from its first grant on. */
#define JOB_LEASE_LOCK "/run/cfs/job-lease.lock"

/* In cfs-lease: the reading end of a pipe whose only writing end it has. */
enum { JOB_LEASE_PIPE_FD = 10 };

/* A cfs-lease of an older version reads these bytes, so the layout is frozen. */
struct job_lease {
	uint64_t until_ms; /* of boot_time_ms() */
	uint64_t epoch;
};

/* Never blocks, and does nothing if no cfs-lease runs. Only one thread may call it. */
void job_lease_renew(uint32_t epoch, uint64_t until_ms);
/* A pidfd of the cfs-lease that holds a lease now, or -errno. */
int job_lease_open(uint32_t *ret_epoch);
/*
 * A descriptor for one job_lease_set_alarm(), or -errno. -EBADF: the cfs-lease of PIDFD is of
 * version 0.3.0. Newer kernels refuse this call in a job's pid namespace.
 */
int job_lease_open_alarm(int pidfd);
/*
 * Makes the kernel continue this process, should it be stopped, when that cfs-lease ends. That
 * holds while ALARM is open. 0 or -errno.
 */
int job_lease_set_alarm(int alarm);

#endif
