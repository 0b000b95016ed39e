/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Moves quiet chunks of large files from the filesystem's own replicas into objects. */
#ifndef CFS_CFSD_OBJECTS_MOVER_H
#define CFS_CFSD_OBJECTS_MOVER_H

#include "cfsd/volume/request.h"

/* Looks at the free space, and searches for chunks that this primary has not seen written. */
void mover_tick(struct volume *v);
void mover_step(struct volume *v);
bool mover_is_busy(const struct object_service *s);
void mover_release(struct object_service *s);
/*
 * True: R, which takes room, should wait for the mover. STATUS: its result, 0 or -ENOSPC. Writers
 * wait before the disk is full, because the data volumes on that disk need room for the moves.
 */
bool mover_holds_back(struct request *r, int status);

#endif
