/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Restores the tree quotas of removed directories, and tells the user what became of each. */
#ifndef CFS_CLI_SNAPSHOT_RESTORE_QUOTAS_H
#define CFS_CLI_SNAPSHOT_RESTORE_QUOTAS_H

#include "fs/snapshot/table.h"
#include "fs/stream/calls.h"

/* For the directories of snapshot S of the filesystem FS. S may be NULL. */
int restore_quotas(const struct fs_calls *calls, const char *fs, const struct snapshot *s);

#endif
