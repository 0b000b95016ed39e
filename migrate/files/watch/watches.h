/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The inotify(7) watches of processes, as /proc shows them (docs/design/local-files.md). */
#ifndef CFS_MIGRATE_WATCHES_H
#define CFS_MIGRATE_WATCHES_H

#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/inotify.h>

#include "common/mounts.h"
#include "migrate/process/tree.h"

#define WATCHES_LINK "anon_inode:inotify"
/* What a mere reader of a file causes. */
#define WATCHES_READS (IN_OPEN | IN_ACCESS | IN_CLOSE_NOWRITE)

struct watch {
	uint64_t dev, ino; /* dev as in the mount table */
	uint32_t wd, mask;
	int handle_type;
	unsigned handle_len; /* 0: the filesystem has no handles */
	uint8_t handle[MAX_HANDLE_SZ];
	/* From watches_list(): a descriptor of the inotify instance, and its number in the list. */
	pid_t pid;
	int fd;
	uint32_t instance;
	/* From plan_watches_list(). */
	char *path; /* allocated; NULL: not found */
	bool is_at_home; /* in a data directory */
};

/* Those of one instance are adjacent, and sorted by wd. Initialise with zeros. */
struct watches {
	struct watch *v;
	size_t nr;
	uint32_t nr_instances; /* with the empty ones */
};

/* A line of /proc/PID/fdinfo. False: it is no watch. Pure. */
bool watch_parse(const char *line, struct watch *ret_watch);
/* Is it on a regular file that its process has open? */
bool watch_is_on_open_file(const struct watch *w);
/* Finds its path through MOUNT, one of the caller's mounts. */
bool watch_find(const struct watch *w, const struct mounts_entry *mount, char ret_path[PATH_MAX]);
/* Of a watch on a FUSE filesystem: the server's number for the file. 0: not known. Pure. */
uint64_t watch_fuse_node(const struct watch *w);
/* The reverse. Opens the file, which the kernel must know, with O_PATH. The descriptor or -1. */
int watch_open_fuse_node(int mount, uint64_t node);

/* Adds those of TREE to LIST. 0 or -ENOMEM. */
int watches_list(const struct tree *tree, struct watches *list);
/* Does a watch of TREE report one of the events in MASK? */
bool watches_have_event(const struct tree *tree, uint32_t mask);
void watches_release(struct watches *list);
#define _cleanup_watches_ __attribute__((cleanup(watches_release)))

#endif
