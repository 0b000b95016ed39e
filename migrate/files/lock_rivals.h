/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The rivals of a job are the other processes that have one of its locked files open. They could
 * take a lock while it changes hands, so they are paused with ptrace(2). The job's user could stop
 * their own processes anyway. Of other users, only threads that wait for the lock are paused.
 */
#ifndef CFS_MIGRATE_LOCK_RIVALS_H
#define CFS_MIGRATE_LOCK_RIVALS_H

#include "migrate/process/tree.h"

struct locked_file {
	int fd; /* the caller's */
	bool is_flock, needs_gate; /* for lock_depot.h */
	bool allows_no_rival; /* not even a paused one */
};

struct locked_files {
	struct locked_file *v;
	size_t nr;
	uint32_t uid; /* the job's user */
	const struct tree *tree; /* the job's processes, or NULL */
	uint64_t pidns; /* or their pid namespace; else 0 */
};

/* A rival that cannot be paused. */
struct lock_rival {
	pid_t pid;
	int fd; /* of the struct locked_file */
};

/* Is PID one of the job's processes, or the caller? */
bool lock_rivals_spare(const struct locked_files *files, pid_t pid);
/* Predicts the result of lock_rivals_pause(). Both block, and return 0, -EBUSY or -ENOMEM. */
int lock_rivals_check(const struct locked_files *files, struct lock_rival *ret_rival);
/* They continue when the calling thread ends, also after a failure. */
int lock_rivals_pause(const struct locked_files *files, struct lock_rival *ret_rival);

#endif
