/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A replica that is to be removed may have the only good copy of a block. So the leader waits until
 * a replica that stays has read all its data since the removal was ordered, and needs no repair. A
 * new replica has done that when it is complete. Without one, the primary runs a scrub.
 */
#ifndef CFS_CFSD_REMOVAL_CHECK_H
#define CFS_CFSD_REMOVAL_CHECK_H

#include "cfsd/volume/volume.h"

void removal_check_note_config(struct volume *v);
/* A resync begins that reads or fetches every block. */
void removal_check_note_rebuild(struct volume *v);
void removal_check_tick(struct volume *v);
/* Of a whole replica: can the filesystem do without the one that is to be removed? */
bool removal_check_has_passed(struct volume *v);

#endif
