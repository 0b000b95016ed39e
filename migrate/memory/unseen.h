/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes to a process's memory that a scan of its page tables does not see. All block. */
#ifndef CFS_MIGRATE_UNSEEN_H
#define CFS_MIGRATE_UNSEEN_H

#include <stdbool.h>
#include <sys/types.h>

#include "migrate/memory/ranges.h"

/* True if PID has a file open with O_DIRECT, or pinned pages: a device may write at any time. */
bool unseen_device_writes(pid_t pid);
/*
 * Adds the buffers of the reads in which PID's threads wait. A FUSE filesystem with direct I/O
 * takes hold of those pages first, and fills them later. MEM is PID's open /proc/PID/mem.
 * A runnable thread may be between these steps, so this waits until it blocks or has run for a
 * while. If it gets no processor, all of the memory is added.
 */
void unseen_read_buffers(pid_t pid, int mem, struct ranges *pages);
/*
 * Adds the pages that the kernel writes when PID's threads end: those with their robust futexes,
 * and with the words in TIDS.
 */
void unseen_exit_writes(pid_t pid, int mem, const struct ranges *tids, struct ranges *pages);

#endif
