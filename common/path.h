/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Paths as text, without a look at the filesystem. */
#ifndef CFS_COMMON_PATH_H
#define CFS_COMMON_PATH_H

#include <stdbool.h>
#include <string.h>

/* Is PATH the directory DIR, or below it? Both are normalized. */
static inline bool path_is_within(const char *path, const char *dir)
{
	const size_t len = strcmp(dir, "/") ? strlen(dir) : 0;

	return !strncmp(path, dir, len) && (!path[len] || path[len] == '/');
}

#endif
