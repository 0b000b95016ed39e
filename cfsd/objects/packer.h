/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Packs what the mover leaves on the filesystem's own replicas into shared objects: small files,
 * and the beginnings and short ends of large ones. A pass takes quiet files in the order of their
 * inodes, which keeps together what was created together.
 */
#ifndef CFS_CFSD_OBJECTS_PACKER_H
#define CFS_CFSD_OBJECTS_PACKER_H

#include "cfsd/volume/volume.h"

void packer_step(struct volume *v);
/* Does a pass run, or is one due? */
bool packer_is_busy(const struct volume *v);
/*
 * A writer needs room. Asks for a pass over all files, quiet or not, whenever FREE_BYTES has fallen
 * by STEP. True: waiting for the packer may help.
 */
bool packer_makes_room(struct volume *v, uint64_t free_bytes, uint64_t step);
void packer_release(struct object_service *s);

#endif
