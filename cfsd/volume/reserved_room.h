/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a filesystem may store while files of any filesystem are owed space (fs/objects/reserved.h).
 * A primary knows its own files' debt, and the configuration has that of the others.
 */
#ifndef CFS_CFSD_VOLUME_RESERVED_ROOM_H
#define CFS_CFSD_VOLUME_RESERVED_ROOM_H

#include "cfsd/volume/volume.h"

/* After so long without a write, the limit is up to date. */
enum { RESERVED_SETTLE_MS = 800 };

/* The room for an operation. The disks' figures are asked for anew if they are older than AGE_MS.
 */
struct room reserved_room(struct volume *v, uint64_t age_ms);
/* An operation has taken BYTES that were not reserved for it. The disks' figures show that later.
 */
void reserved_room_note(struct volume *v, uint64_t bytes);

#endif
