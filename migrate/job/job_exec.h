/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Starting a command in the job's namespaces. The command gets the same pid in the job's and in the node's pid
 * namespace (clone3 with set_tid), so that the low bits of its cluster pid are what getpid() says.
 */
#ifndef CFS_MIGRATE_JOB_EXEC_H
#define CFS_MIGRATE_JOB_EXEC_H

#include <sys/types.h>

#include "migrate/job/job_relay.h"
#include "wire/message.h"

/*
 * Pids from FIRST on are tried. 0 and the pid; or -errno and what it is about, when that is a path: the command, its
 * directory or a file of its stdio, as they stand in SPEC. IS_EXACT: it gets FIRST in the job, and any pid on the node.
 * LEASE is a pidfd, or -1: its end ends the wait for a child whose files do not answer, with -ECANCELED.
 */
int job_exec(const struct msg_job_start_req *spec, struct relay *relay, struct job_tty *tty, pid_t first, bool is_exact, int lease, pid_t *ret_pid, const char **ret_path);

#endif
