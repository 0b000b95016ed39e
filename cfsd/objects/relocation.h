/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Moves whole objects: cold ones to the filesystem's tier, and back when they are read; quiet ones
 * to stripe sets; and those at places that the filesystem's settings no longer allow.
 */
#ifndef CFS_CFSD_OBJECTS_RELOCATION_H
#define CFS_CFSD_OBJECTS_RELOCATION_H

#include "cfsd/volume/volume.h"

void relocation_step(struct volume *v);
bool relocation_is_busy(const struct object_service *s);
/* Would coding give space back if a writer waited for it? */
bool relocation_may_free(const struct volume *v);
/* Has it also done so lately? */
bool relocation_is_freeing(const struct volume *v);
/*
 * The place for SIZE bytes that leave the filesystem's own replicas, or 0. While coding is urgent,
 * that is a stripe set: full disks may have no room for the way through a data volume.
 */
uint32_t relocation_first_place(const struct volume *v, uint32_t size);
void relocation_release(struct object_service *s);

#endif
