/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The kernel ends a mount when its /dev/fuse is closed. But a killed daemon keeps that open while
 * one of its threads waits for a page, whose user in turn waits for the daemon. Normally cfs-holder
 * starts the next daemon, which answers. If the holder is dead too, only an abort of the connection
 * ends that wait.
 *
 * So each mount has a record in /run/cfs/mounts with the pids of its holder and its latest daemon.
 * They all inherit a lock on it, which therefore lasts as long as their /dev/fuse is open.
 */
#ifndef CFS_CLUSTER_DEAD_MOUNTS_H
#define CFS_CLUSTER_DEAD_MOUNTS_H

#include <sys/types.h>

struct mount_record {
	int fd; /* -1: there is no record, and the mount works without one */
	pid_t holder;
	char path[40];
};

/* In the holder of the mount on DIR. */
void mount_record_init(struct mount_record *rec, const char *dir);
void mount_record_release(struct mount_record *rec);
/* In a child of the holder, before it becomes the daemon. */
void mount_record_note_daemon(const struct mount_record *rec);

/* Aborts the mounts that hang because both are dead, and returns their number. It asks no mount. */
unsigned dead_mounts_abort(void);

#endif
