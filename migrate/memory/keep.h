/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps the memory of processes readable after they have ended or called exec, without a copy.
 *
 * The kernel frees an address space when its last user is gone, and a thread inside
 * process_vm_readv(2) is such a user. So a thread of ours reads one byte into a page whose fault
 * nobody serves. A /proc/PID/mem that was opened before keeps working until we exit.
 * Such a thread can be killed, but not stopped or frozen.
 */
#ifndef CFS_MIGRATE_KEEP_H
#define CFS_MIGRATE_KEEP_H

#include <sys/types.h>

/* Returns 0 when the memory of PID is kept, or -errno. */
int keep_memory(pid_t pid);

#endif
