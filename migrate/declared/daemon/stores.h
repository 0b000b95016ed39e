/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The directories of containers' Podmans on this node (migrate/declared/container.h). A store
 * outlasts its runs, so that the next one has the image. It goes with its job.
 */
#ifndef CFS_MIGRATE_DECLARED_DAEMON_STORES_H
#define CFS_MIGRATE_DECLARED_DAEMON_STORES_H

#include "migrate/declared/container.h"
#include "migrate/guest/context.h"

/* Starts zeroed but for `svc`. */
struct stores {
	struct service *svc;
	uint64_t swept_version; /* of the configuration; 0: a sweep is due */
	bool is_removing;
};

/* Makes the directories for a new run of copy INDEX. 0, or -errno and what has failed. */
int stores_prepare(struct stores *s, const struct config_job *job, uint32_t index,
		   char ret_problem[REASON_MAX]);
/* Removes, in the background, what no job needs any more. */
void stores_tick(struct stores *s);

#endif
