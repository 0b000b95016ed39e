/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Local files that a program makes again when they are missing. A pair's standby may lack them. */
#ifndef CFS_MIGRATE_FILES_CACHE_PATHS_H
#define CFS_MIGRATE_FILES_CACHE_PATHS_H

#include <fnmatch.h>
#include <stdbool.h>
#include <stddef.h>

static inline bool path_is_cache(const char *path)
{
	static const char *const patterns[] = { "*/__pycache__", "*/.cache", "/run/criu.kdat*" };

	for (size_t i = 0; i < sizeof(patterns) / sizeof(patterns[0]); i++)
		if (!fnmatch(patterns[i], path, FNM_LEADING_DIR))
			return true;
	return false;
}

#endif
