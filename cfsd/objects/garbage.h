/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Drops the rows that large cuts have left, and deletes the objects that no row names any more. In
 * a tier they first wait for its grace time, because backups of the metadata still name them.
 */
#ifndef CFS_CFSD_OBJECTS_GARBAGE_H
#define CFS_CFSD_OBJECTS_GARBAGE_H

#include "cfsd/volume/volume.h"

void garbage_tick(struct volume *v);
void garbage_step(struct volume *v);
bool garbage_is_busy(const struct volume *v);
void garbage_release(struct object_service *s);

#endif
