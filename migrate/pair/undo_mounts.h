/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The CFS mounts of this node, and commands to them. */
#ifndef CFS_MIGRATE_UNDO_MOUNTS_H
#define CFS_MIGRATE_UNDO_MOUNTS_H

#include "cluster/local/undo_control.h"
#include "common/mounts.h"

/* Is E, one of ALL, a visible mount of the cluster's files, and the first one of its daemon? */
bool undo_mounts_selects(const struct mounts *all, const struct mounts_entry *e, const char *type);
/* A writable external filesystem in the cluster's tree, or NULL. Its changes pass no daemon. */
const struct mounts_entry *undo_mounts_external(const struct mounts *all, const char *type);
/* Gives C to the mount that has PATH, and repeats it while there is more to do. 0 or -errno. */
int undo_mounts_ask(const char *path, struct undo_command c, struct undo_answer *ret_answer);

#endif
