/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/own_programs.h"

#include <string.h>

#include "common/bytes.h"

bool own_programs_have(const char *name)
{
	static const char *const names[] = {
		"cfs",		 "cfsd",       "cfs-client", "cfs-deputy", "cfs-forward",
		"cfs-group",	 "cfs-holder", "cfs-home",   "cfs-hooks",  "cfs-job",
		"cfs-migrated",	 "cfs-moved",  "cfs-pages",  "cfs-shared", "cfs-status",
		"cfs-stub",	 "cfs-shmd",   "cfs-unix",   "cfs-vipd",   "mount.fuse.cfs",
		"cfs-exitwatch", "cfs-pids",   "cfs-lease",  "cfs-notify",
	};

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		if (!strcmp(names[i], name))
			return true;
	return false;
}
