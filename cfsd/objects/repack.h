/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Gives back the space of overwritten and punched bytes. A pass finds the emptiest objects in the
 * catalog, and then their rows. A job copies all that is in use of a few such objects into a new
 * one, so each job frees more than it takes. Objects never change, so no write can spoil a job.
 *
 * The same jobs salvage what can still be read of a coded object that is beyond repair.
 */
#ifndef CFS_CFSD_OBJECTS_REPACK_H
#define CFS_CFSD_OBJECTS_REPACK_H

#include "cfsd/volume/volume.h"

void repack_tick(struct volume *v);
void repack_step(struct volume *v);
/* Would space come back if a writer waited for it? */
bool repack_may_free(const struct volume *v);
void repack_release(struct object_service *s);

#endif
