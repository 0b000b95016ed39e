/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Warnings about what a moved program has just done, for its standard error and the node's log. */
#ifndef CFS_MIGRATE_TELL_USER_H
#define CFS_MIGRATE_TELL_USER_H

#include <sys/types.h>

/*
 * Returns once the descriptor is taken from the process PID, and does not wait for the write. So
 * the caller may be the server of that file. PART is as for log_warn().
 */
void tell_user(const char *part, pid_t pid, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
/* The first process of the job of the cfs-job INIT; 0: there is none. */
pid_t tell_user_of_job(pid_t init);

#endif
