/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A tree quota ends with its directory. Snapshots that have the directory keep the quota's last
 * row, so that a rollback can set the limits again.
 */
#ifndef CFS_FS_SNAPSHOT_REMOVED_TREES_H
#define CFS_FS_SNAPSHOT_REMOVED_TREES_H

#include "fs/snapshot/snapshot_view.h"

#define REMOVED_TREES_LEVEL 10u

/* Adds to VERSIONS the quotas of the directories that CHANGES remove. There is a snapshot. */
int removed_trees_capture(const struct snapshots *all, const struct batch *changes,
			  struct batch *versions);
/* Adds the item of SNAPSHOT_REMOVED_TREES for INO, if that is such a directory. */
int removed_trees_describe(const struct snapshot_view *sv, uint64_t ino, struct batch *items);

#endif
