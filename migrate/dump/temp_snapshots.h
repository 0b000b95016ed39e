/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The temporary snapshots from which a checkpoint copies files after its processes have resumed:
 * one for each filesystem. A thread keeps each alive (cluster/client/snapshot_keeper.h).
 * Blocking, except temp_snapshots_release().
 */
#ifndef CFS_MIGRATE_DUMP_TEMP_SNAPSHOTS_H
#define CFS_MIGRATE_DUMP_TEMP_SNAPSHOTS_H

#include "migrate/process/rights.h"

struct temp_snapshot;

/*
 * The snapshot of the filesystem that has the open file FD. The first call for a filesystem takes
 * it. NULL: it cannot have one, and the log says why.
 */
const struct temp_snapshot *temp_snapshot_take(struct temp_snapshot **list, const char *state_dir,
					       int fd);
/* Waits until all of LIST can be read. -ESTALE: one was lost in a failover. */
int temp_snapshots_wait(const struct temp_snapshot *list);
/* Opens the file or directory PATH for reading as it was in S, with these RIGHTS. Or -errno. */
int temp_snapshot_open(const struct temp_snapshot *s, const char *path, bool is_dir,
		       const struct rights *rights);
void temp_snapshots_release(struct temp_snapshot **list);

#endif
