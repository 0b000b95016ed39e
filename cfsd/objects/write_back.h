/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Brings the bytes of rows into the backing file: write, sync, then drop the rows. It does so for
 * inline rows, and for objects while the filesystem does not spread.
 */
#ifndef CFS_CFSD_OBJECTS_WRITE_BACK_H
#define CFS_CFSD_OBJECTS_WRITE_BACK_H

#include "cfsd/volume/volume.h"

void write_back_step(struct volume *v);
void write_back_release(struct object_service *s);

#endif
