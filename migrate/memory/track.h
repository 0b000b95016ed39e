/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds the pages that another process has written, with userfaultfd's asynchronous write
 * protection and PAGEMAP_SCAN (Linux 6.7). The process waits for us only in mremap(2), which keeps
 * the marks of the pages that it moves (remaps.h). Closing the userfaultfd undoes everything. All
 * functions block.
 */
#ifndef CFS_MIGRATE_TRACK_H
#define CFS_MIGRATE_TRACK_H

#include <stdbool.h>
#include <sys/types.h>

#include "migrate/memory/ranges.h"

/* Why this kernel cannot track writes; NULL if it can. */
const char *track_kernel_problem(void);

/*
 * Has PROGRAM (cfs-pages) create a userfaultfd in process PID, without touching thread SPARED.
 * Returns the descriptor or -errno.
 */
int track_open(const char *program, pid_t pid, pid_t spared);
/* Starts to track the areas in AROUND. An area that cannot be tracked always counts as written. */
void track_register(int uffd, const struct ranges *around);
/* Ends that even if the userfaultfd stays open: a fork during track_open() may have copied it. */
void track_unregister(int uffd, const struct ranges *around);

/* These scan the addresses WITHIN an open /proc/PID/pagemap, and return 0 or -errno. */

int track_find_untracked(int pagemap, const struct ranges *within, struct ranges *untracked);
/*
 * Adds the pages that exist to PRESENT, and those that were not written since they were last
 * protected to UNWRITTEN. With PROTECT it protects them all, and passes over untracked areas.
 */
int track_scan(int pagemap, const struct ranges *within, bool protect, struct ranges *present,
	       struct ranges *unwritten);

#endif
