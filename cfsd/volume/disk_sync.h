/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes a file durable on this node's disk. The loop writes the intent log itself where it can,
 * which saves two wake-ups of threads; otherwise a worker calls store_sync().
 */
#ifndef CFS_CFSD_DISK_SYNC_H
#define CFS_CFSD_DISK_SYNC_H

#include "cfsd/volume/volume.h"

/* INO 0: all files. DONE is called once, never before the return. 0 or -errno. */
int disk_sync_start(struct volume *v, uint64_t ino, void (*done)(void *ctx, int status), void *ctx);
/* At the end of a turn, so that all syncs of that turn share one write. */
void disk_sync_flush(struct volume *v);
/* The volume has halted. Syncs that are under way still end. */
void disk_sync_end(struct volume *v);

#endif
