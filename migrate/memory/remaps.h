/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Learns where mremap(2) puts the areas of a tracked process (track.h). The call waits until the
 * kernel's report has been read, so a thread does nothing else. One caller at a time.
 */
#ifndef CFS_MIGRATE_REMAPS_H
#define CFS_MIGRATE_REMAPS_H

#include "migrate/memory/ranges.h"

struct remaps;

/* UFFD is from track_open(), and stays open until remaps_free(). Returns 0 or -errno. */
int remaps_new(int uffd, struct remaps **ret_remaps);
/* NULL is fine. */
void remaps_free(struct remaps *remaps);
/* Adds to MOVED the new places of all moves that have returned since the last call. */
void remaps_take(struct remaps *remaps, struct ranges *moved);

#endif
