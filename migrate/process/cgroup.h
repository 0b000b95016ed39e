/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cgroup v2: the freezer that holds a process tree however CRIU and cfs-migrated fare. A tree to be moved gets a cgroup
 * of its own below the one it is in, before it is stopped (entering costs milliseconds), and goes back when it stays.
 */
#ifndef CFS_MIGRATE_CGROUP_H
#define CFS_MIGRATE_CGROUP_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "migrate/process/tree.h"

#define CGROUP_PATH_MAX 1024

/* Where cgroup2 is mounted. 0 or -ENOENT. */
int cgroup_top(char ret_dir[CGROUP_PATH_MAX]);
/* Directory of the cgroup PID is in. 0, -ENOENT: no cgroup2 is mounted, -ESRCH, -ENAMETOOLONG. */
int cgroup_of(pid_t pid, char ret_dir[CGROUP_PATH_MAX]);
/* Moves PID into DIR. 0 or -errno. */
int cgroup_join(const char *dir, pid_t pid);
/* Makes DIR below PARENT's path and moves the tree into it, until no child is left outside. T is read anew. */
int cgroup_enter(const char *dir, struct tree *t);
/* Back to where it was (the parent directory), and DIR removed. A missing DIR is fine. */
int cgroup_leave(const char *dir);
/* Waits up to five seconds for killed processes, which cgroup_leave() cannot move. */
void cgroup_await_empty(const char *dir);
int cgroup_freeze(const char *dir, bool frozen);

/*
 * Jobs have cgroups of their own below one that nobody else uses, so that its controllers can be given to them: that of the
 * unit cfs-jobs.service, or, without systemd, one that is made beside ours. RET_DIR: that one. -ENOENT: the unit does not
 * run, jobs are with cfsd, and cannot have limits.
 */
int cgroup_jobs(char ret_dir[CGROUP_PATH_MAX]);
/* Makes DIR below it, with all controllers that are to be had, and moves PID into it. 0 or -errno. */
int cgroup_make(const char *dir, pid_t pid);
/* Moves PID out of the cgroup JOB into the one beside it for our own programs. Takes some 10 ms, unless PID is there already. */
int cgroup_join_daemons(const char *job, pid_t pid);
/* Removes all below JOBS that are empty. */
void cgroup_sweep(const char *jobs);

#endif
