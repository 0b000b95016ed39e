/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Syncs a replica now and then, so that its marks of unsynced writes end (cfsd/store/dirty.h), and
 * its metadata when another replica has left.
 */
#ifndef CFS_CFSD_BACKGROUND_SYNC_H
#define CFS_CFSD_BACKGROUND_SYNC_H

#include "cfsd/volume/volume.h"

/* An older version would write without making marks. */
enum { MARKS_LEVEL = 9 };

/* The slow tick of an idle filesystem is often enough. */
void background_sync_tick(struct volume *v);
/* A replica has left, and this one has not synced its metadata since. */
bool background_sync_is_owed(const struct volume *v);

#endif
