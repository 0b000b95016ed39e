/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-home's main loop for the filesystem of homefs.h. */
#ifndef CFS_MIGRATE_HOMEFS_SERVE_H
#define CFS_MIGRATE_HOMEFS_SERVE_H

#include "migrate/files/home.h"

struct homefs_conf {
	int fuse, layers;
	pid_t job; /* its cfs-job */
	const char *node_name;
	const struct wire_origin *origin;
	struct home_link *link;
};

/* Runs until the job's mounts are gone. 0 or -errno. */
int homefs_serve(const struct homefs_conf *conf);

#endif
