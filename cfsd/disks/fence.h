/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A thread that hangs with an open replica is fenced, so that another can take the filesystem. For
 * the fenced thread, disks.h shows the replica as cut off and on the old disk. Nobody else opens or
 * deletes the copy on that disk until the thread has woken and closed it.
 */
#ifndef CFS_CFSD_DISKS_FENCE_H
#define CFS_CFSD_DISKS_FENCE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct disks;

/* False: the replica is not on DISK, that does not hang, or it has a fence already. */
bool disks_fence(struct disks *ds, uint32_t fs, uint32_t disk, pthread_t thread);

/* The rest is about the calling thread. False for NULL. */
bool disks_is_fenced(struct disks *ds, uint32_t fs);
/* The next filesystem by id; 0: none. */
uint32_t disks_next_fenced(struct disks *ds, uint32_t after);
void disks_unfence(struct disks *ds, uint32_t fs);

#endif
