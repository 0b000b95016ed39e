/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The limits of limits.h on a node whose controllers are in hierarchies of cgroup v1. They keep the
 * names and units of v2. A job gets a group below the caller's own, named after its cgroup JOB of
 * v2.
 */
#ifndef CFS_MIGRATE_PROCESS_LIMITS_V1_H
#define CFS_MIGRATE_PROCESS_LIMITS_V1_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* The kernel can show "no limit" as a number just below 2^63. */
#define LIMIT_NONE (UINT64_C(1) << 62)
/* All those of x86-64, and of arm64 with pages of 4, 16 or 64 KiB. */
#define HUGE_PAGE_SIZES(X) X("64KB"), X("2MB"), X("32MB"), X("512MB"), X("1GB"), X("16GB")

/*
 * The strictest limit NAME of PID's groups; false if there is none. A group that also holds the
 * caller limits the node and not the process, and is left out.
 */
bool limits_v1_read(pid_t pid, const char *name, uint64_t *ret_amount, uint64_t *ret_period);
/* The group that has that limit. */
bool limits_v1_find(pid_t pid, const char *name, char ret_dir[PATH_MAX], uint64_t *ret_amount);
/* True if PID's groups limit swap or a disk. Such a limit does not move. */
bool limits_v1_has_others(pid_t pid);
/* Puts PID into the job's group for the limit NAME. 0; -ENOENT: the node has no such controller. */
int limits_v1_join(const char *job, const char *name, pid_t pid);
/* Sets a limit of that group. 0 or -errno. */
int limits_v1_write(const char *job, const char *name, uint64_t amount, uint64_t period);
/* Has the kernel killed a process of the job's group, which had reached its memory limit? */
bool limits_v1_memory_was_exceeded(const char *job);
/* Takes PID out of the job's groups. */
void limits_v1_leave(const char *job, pid_t pid);
/* Removes the groups of jobs that have ended. */
void limits_v1_sweep(void);

#endif
