/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The parent of a process that moved has stayed where it was. Here somebody has its number, so that getppid(2) goes on saying what it said,
 * and programs that look whether their parent lives are content. He tells cfs-job what only a parent is told, and ends with his last child.
 */
#ifndef CFS_MIGRATE_JOB_PARENT_H
#define CFS_MIGRATE_JOB_PARENT_H

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

/* By sigqueue(3), from cfs-pids: the value is the user who may signal the placeholder from now on. */
#define JOB_PARENT_SET_USER SIGUSR1

struct job_parent {
	pid_t pid;   /* 0: there is none */
	int reports; /* -1: none come */
	bool is_dismissed; /* the real parent has ended */
};

#define JOB_PARENT_NONE ((struct job_parent){ .reports = -1 })

/* As fork(2), but the child gets PID in the innermost LEVELS pid namespaces: 1 or 2. */
pid_t job_clone_at(pid_t pid, unsigned levels);
/* As fork(2), but the child's parent has NUMBER (0: it need not), if that can be had. Likewise for the child's SESSION, which is NUMBER
   or else has no leader. */
pid_t job_parent_fork(struct job_parent *p, pid_t number, pid_t session);
/* As waitpid(2), for his children: the next that ended, stopped or went on. 0: none has. */
pid_t job_parent_wait(const struct job_parent *p, int *ret_status);
/*
 * False while a process is stopped in a session that job_parent_fork() has made. The end of PARENT
 * would orphan its group, and the kernel would send it a SIGHUP that it may not have got at home.
 */
bool job_parent_may_end(pid_t parent);
/* Kills a dismissed parent if it may end. */
void job_parent_tend(const struct job_parent *p);

#endif
