/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Copies the replicas that a survivor lacks from the files of other nodes, before a recovery. */
#ifndef CFS_BACKUP_COLLECT_H
#define CFS_BACKUP_COLLECT_H

#include "cluster/config/config.h"

/*
 * Each of DIRS, which end in NULL, has state directories and added disks somewhere below it. Of
 * several replicas, the newest undamaged one is taken. Prints what it copies, and replaces nothing.
 * 0, or -errno with the reason on stderr.
 */
int collect_replicas(const char *state_dir, const struct config *c, const char *const *dirs);

#endif
