/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Walks a replica's tree, depth first and in the byte order of names. */
#ifndef CFS_BACKUP_EXPORT_WALK_H
#define CFS_BACKUP_EXPORT_WALK_H

#include "backup/export_tar.h"
#include "cluster/config/config.h"

/*
 * Adds all files to X. C names the filesystems at junctions, whose replicas are in STATE_DIR; it
 * may be NULL. As export_tar.h.
 */
int export_walk(struct export *x, const struct config *c, const char *state_dir);

#endif
