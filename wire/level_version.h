/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names the release that belongs to a cluster level, for messages. */
#ifndef CFS_WIRE_LEVEL_VERSION_H
#define CFS_WIRE_LEVEL_VERSION_H

#include "wire/level.h"

/* The version whose highest level is LEVEL, which is from LEVEL_FIRST to LEVEL_NEWEST. */
static inline const char *level_version(unsigned level)
{
	static const char *const versions[] = { "0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0" };

	_Static_assert(sizeof(versions) / sizeof(*versions) == LEVEL_NEWEST - LEVEL_FIRST + 1,
		       "each level has a version");
	return versions[level - LEVEL_FIRST];
}

#endif
