/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds objects that were stored and never referenced, or whose deletion a power loss has undone.
 * The root filesystem's primary also deletes the objects of destroyed filesystems.
 */
#ifndef CFS_CFSD_OBJECTS_SWEEP_H
#define CFS_CFSD_OBJECTS_SWEEP_H

#include "cfsd/volume/volume.h"

void sweep_tick(struct volume *v);
/* Before and after a listing or deletion at PLACE. A stripe set skips the nodes that are down. */
void sweep_note_visit(struct volume *v, uint32_t place);
void sweep_release(struct object_service *s);

#endif
