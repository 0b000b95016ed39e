/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes one replica to standard output, with progress and a report on stderr. */
#ifndef CFS_CLI_EXPORT_REPLICA_H
#define CFS_CLI_EXPORT_REPLICA_H

#include <stdint.h>

struct export_source {
	const char *dir; /* of the replica */
	uint32_t fs; /* 0: unknown */
	/* Where replicas of data volumes may be. The first is the state directory; NULL ends them.
	 */
	const char **state_dirs;
};

/* Returns the exit status. */
int export_replica(const struct export_source *source);

#endif
