/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Moves whole objects: cold ones to the filesystem's tier, and back when they are read; and those
 * on data volumes with another number of replicas than the filesystem has.
 */
#ifndef CFS_CFSD_OBJECTS_RELOCATION_H
#define CFS_CFSD_OBJECTS_RELOCATION_H

#include "cfsd/volume/volume.h"

void relocation_step(struct volume *v);
bool relocation_is_busy(const struct object_service *s);
void relocation_release(struct object_service *s);

#endif
