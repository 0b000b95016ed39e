/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A full disk removes the oldest scheduled snapshot of any filesystem that has a replica there. The
 * primary that lacks space asks the others for their tables, and then tells one to remove its
 * oldest.
 */
#ifndef CFS_CFSD_SNAPSHOT_FULL_DISK_H
#define CFS_CFSD_SNAPSHOT_FULL_DISK_H

#include "cfsd/volume/request.h"
#include "common/encoding/json.h"

/* BYTES do not fit on the disk. True: a snapshot may make room, so the request should wait. */
bool snapshot_makes_room(struct request *r, uint64_t bytes);
/* Is the space of a removed snapshot about to come back? */
bool snapshot_is_freeing(const struct volume *v);
/* Removes the oldest scheduled snapshot, unless one is being freed. -ENOENT: none may go. */
int snapshot_remove_oldest(struct volume *v);
/* The "name" and "time" of the last such removal, if it was within a day; or NULL. */
json_t *snapshot_removal_json(const struct volume *v);
/* Can removing a snapshot of this filesystem free space on that full disk of NODE? */
bool snapshot_may_free_disk(struct volume *v, uint32_t node, uint32_t disk);

#endif
