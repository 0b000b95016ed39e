/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Holds a change back until the blocks that it destroys are saved (fs/snapshot/overwrite.h). */
#ifndef CFS_CFSD_SNAPSHOT_SAVING_H
#define CFS_CFSD_SNAPSHOT_SAVING_H

#include "cfsd/volume/request.h"

/*
 * R is about to apply EXTENTS. 0: it may. -EINPROGRESS: it has to wait in WAIT_SNAPSHOT, and
 * v->txn, which may hold EXTENTS, is cleared. -ENOSPC: *RET_BYTES do not fit. A write-back batch
 * never gets that, because its mount has acknowledged it, and space is kept free for it.
 */
int saving_prepare(struct request *r, struct wire_blob extents, uint64_t *ret_bytes);
/* A job of the pump: syncs what has been saved. */
bool saving_step(struct volume *v);

#endif
