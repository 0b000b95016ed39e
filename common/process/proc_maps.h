/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The reader of /proc/PID/maps and smaps. A process decides how many mappings it has and how long
 * their names are, so only one is in memory at a time. Blocking.
 */
#ifndef CFS_COMMON_PROC_MAPS_H
#define CFS_COMMON_PROC_MAPS_H

#include "common/text_file.h"

/* The mapping at hand. Its strings are valid until the next one is read. */
struct proc_map {
	uint64_t start, end, offset, dev, ino;
	char mode[5]; /* "r-xp", "rw-s" */
	/* "", "[heap]", or a path as the kernel prints it: perhaps with \012 or " (deleted)" */
	const char *name;

	/* Only from smaps. */
	uint64_t rss_bytes, swap_bytes, shared_bytes;
	const char *flags; /* VmFlags: words of two letters */

	/* After the last one: 0, the error of open(2), -EBADMSG, or -ESRCH: the memory is gone. */
	int err;
	struct text_file file;
	char *first_line;
};

/* PATH is a file like maps or smaps. One that cannot be opened has no mappings. */
struct proc_map proc_maps_open(const char *path);
/* Each reads the next mapping from its kind of file; false at the end. */
bool proc_maps_next(struct proc_map *map);
bool proc_smaps_next(struct proc_map *map);
void proc_maps_close(struct proc_map *map);
#define _cleanup_proc_maps_ __attribute__((cleanup(proc_maps_close)))

/* For callers that take an error for the end. MAP is the name of a struct proc_map. */
#define PROC_MAPS_FOREACH(pid, map) \
	for (_cleanup_proc_maps_ struct proc_map map = proc_maps_open(PROC_PATH("%d/maps", pid)); \
	     proc_maps_next(&map);)

#endif
