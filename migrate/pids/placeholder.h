/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A process that only occupies a pid in a job. Its keeper, outside the job, is its parent and its
 * tracer, and so sees every signal but SIGKILL before it has an effect.
 *
 * It runs as root, and only its saved user id is the user's. That lets the user signal it, but not
 * trace it, and keeps it out of `pkill -u` and of the user's RLIMIT_NPROC.
 */
#ifndef CFS_MIGRATE_PIDS_PLACEHOLDER_H
#define CFS_MIGRATE_PIDS_PLACEHOLDER_H

#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* In memory that the keeper shares with its placeholders. */
struct placeholder_user {
	_Atomic uint32_t wanted, applied;
};

/* Starts zeroed, and serves one batch of placeholders: the first one reads the numbers. */
struct node_pids {
	uint64_t range, last;
};

/*
 * Starts one with PID (0: any) in the namespace of the caller's children. Its pid here, or -errno.
 * With ASIDE, this node's next pid must stay the same.
 */
pid_t placeholder_start(pid_t pid, struct node_pids *aside, struct placeholder_user *user,
			uint32_t uid);
/* Takes effect when `applied` equals `wanted`. */
void placeholder_set_user(struct placeholder_user *user, uint32_t uid);
/* Kills and reaps it. */
void placeholder_end(pid_t process);
/* True if it sleeps, so that the keeper has seen all signals that were sent to it. */
bool placeholder_is_quiet(pid_t process);

/* Traces the placeholder of job_parent.h, and lets UID signal it. 0 or -errno. */
int placeholder_adopt(pid_t process, uint32_t uid);

/*
 * As fork(2), for another program whose children start in the pid namespace PID_NS, a descriptor.
 * The child gets PID, and a placeholder that has this pid gives way. Blocks.
 */
pid_t placeholder_evict(int pid_ns, pid_t pid);
/* True for the signal by which placeholder_evict() asks. */
bool placeholder_is_eviction(const siginfo_t *info);

#endif
