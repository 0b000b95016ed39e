/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The ways by which a pid can enter or leave a tree unseen: pipes and sockets that lead outside,
 * and the cluster's files. Local files are none, because cfs-home sees what they carry. Blocking.
 */
#ifndef CFS_MIGRATE_PIDS_CHANNELS_H
#define CFS_MIGRATE_PIDS_CHANNELS_H

#include "migrate/process/tree.h"

enum {
	CHANNEL_IN = 1 << 0,
	CHANNEL_OUT = 1 << 1,
	CHANNEL_STDIN = 1 << 2, /* in place of those, which are for the other descriptors */
	CHANNEL_STDOUT = 1 << 3,
	/* Its program, working directory or a standard stream is among the cluster's files. */
	CHANNEL_NEAR_CLUSTER = 1 << 4,
};

/* The CHANNEL_* bits of PID, a process of TREE. Its standard error is no channel. */
unsigned channels_find(const struct tree *tree, pid_t pid, const char *cfs_type);
/* Does TEXT, which may be binary, have the name of a directory where PID sees the cluster's files?
 */
bool channels_name_cluster(pid_t pid, const char *cfs_type, const char *text, size_t len);

#endif
