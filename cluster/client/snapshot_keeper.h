/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Takes a temporary snapshot for a checkpoint, and keeps it through failovers. */
#ifndef CFS_CLUSTER_CLIENT_SNAPSHOT_KEEPER_H
#define CFS_CLUSTER_CLIENT_SNAPSHOT_KEEPER_H

/*
 * Sends a line with the snapshot's name to SOCK when it is taken, and an empty line when it can be
 * read. After a failure the line has the reason. Blocks until the peer closes SOCK. 0 or -errno.
 */
int snapshot_keeper_run(const char *state_dir, const char *fs_name, int sock);

#endif
