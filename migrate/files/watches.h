/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A process's inotify(7) watches. Away from home, a watch in a data directory sees the changes made
 * at home only if it is on a file that the process has open.
 */
#ifndef CFS_MIGRATE_WATCHES_H
#define CFS_MIGRATE_WATCHES_H

#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/mounts.h"

#define WATCHES_LINK "anon_inode:inotify"

struct watch {
	uint64_t dev, ino; /* dev as in the mount table */
	int handle_type;
	unsigned handle_len; /* 0: the filesystem has no handles */
	uint8_t handle[MAX_HANDLE_SZ];
};

/* A line of /proc/PID/fdinfo. False: it is no watch. Pure. */
bool watch_parse(const char *line, struct watch *ret_watch);
/* Is it on a regular file that PID has open? */
bool watch_is_on_open_file(const struct watch *w, pid_t pid);
/* Finds its path through MOUNT, one of the caller's mounts. */
bool watch_find(const struct watch *w, const struct mounts_entry *mount, char ret_path[PATH_MAX]);

#endif
