/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When a thread ends, the kernel marks the robust mutexes that it holds as abandoned. A move ends
 * one of two copies of a process, and the other one still holds those that are in a shared file.
 */
#ifndef CFS_MIGRATE_PROCESS_ROBUST_H
#define CFS_MIGRATE_PROCESS_ROBUST_H

#include <sys/types.h>

/* Empties the robust list of each thread. PID is stopped, and its program never runs again. */
void robust_lists_clear(pid_t pid);
/* The same for ROOT's descendants. */
void robust_lists_clear_below(pid_t root);

#endif
