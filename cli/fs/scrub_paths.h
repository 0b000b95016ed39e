/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the names of damaged files. A server knows only their inodes, so this walks the mount. */
#ifndef CFS_CLI_SCRUB_PATHS_H
#define CFS_CLI_SCRUB_PATHS_H

#include <limits.h>

#include "cli/lib/integrity.h"

enum { SCRUB_PATHS_MS = 10000, SCRUB_PATHS_MAX = 2 * INTEGRITY_INODES_MAX };

struct scrub_paths {
	char top[2 * PATH_MAX]; /* where the filesystem is mounted; "": unknown */
	bool is_complete; /* every directory was read, or every file was found */
	size_t nr;
	struct scrub_path {
		uint64_t st_ino; /* as the mount at `top` shows it */
		uint64_t nlink;
		char path[PATH_MAX]; /* one of its names; "": none was found */
	} files[SCRUB_PATHS_MAX];
};

/* Enters the files that the last and the running scrub name, without paths. */
void scrub_paths_init(struct scrub_paths *p, const struct integrity *it);
/* Searches below p->top, without leaving its filesystem. */
void scrub_paths_walk(struct scrub_paths *p, const struct integrity *it);
/* Both, with the filesystem's mount. Takes at most SCRUB_PATHS_MS, even if the mount hangs. */
void scrub_paths_find(struct scrub_paths *p, const struct integrity *it);

#endif
