/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes one replica to standard output as a tar archive. */
#ifndef CFS_BACKUP_EXPORT_H
#define CFS_BACKUP_EXPORT_H

#include "backup/export_tar.h"

struct export_source {
	const char *dir; /* of the replica */
	uint32_t fs; /* 0: unknown */
	/* Where replicas of data volumes may be. The first is the state directory; NULL ends them.
	 */
	const char **state_dirs;
};

/* X has only `progress` set, and gets the counts. 0, or -errno with the reason on stderr. */
int export_write(const struct export_source *source, struct export *x);

#endif
