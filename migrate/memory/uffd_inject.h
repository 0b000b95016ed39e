/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A userfaultfd belongs to the process that creates it, so that process is made to create one. */
#ifndef CFS_MIGRATE_UFFD_INJECT_H
#define CFS_MIGRATE_UFFD_INJECT_H

#include <sys/types.h>

/*
 * Stops one thread of PID, but not SPARED, for two system calls. Returns the descriptor, which PID
 * does not keep, or -errno; -EBUSY means that no thread could be stopped. The caller must exit
 * afterwards, because only that releases a thread which has not stopped.
 */
int uffd_inject(pid_t pid, pid_t spared);

#endif
