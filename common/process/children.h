/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The children of a process that has one thread, and is a subreaper (prctl(2)). */
#ifndef CFS_COMMON_PROCESS_CHILDREN_H
#define CFS_COMMON_PROCESS_CHILDREN_H

#include <sys/types.h>

/* The oldest one, or 0. */
pid_t children_first(void);
void children_signal(int signo);
/* Returns when all descendants have ended, and have been waited for. */
void children_kill_all(void);

#endif
