/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gives a process the cgroups, of both versions, and the processor affinity of another. */
#ifndef CFS_MIGRATE_GUEST_CONFINEMENT_H
#define CFS_MIGRATE_GUEST_CONFINEMENT_H

#include <sys/types.h>

/* 0 or -errno. After an error PID may have some of them. */
int confinement_copy(pid_t from, pid_t pid);

#endif
