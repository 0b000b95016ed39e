/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a standby cannot continue, although a move could. */
#ifndef CFS_MIGRATE_PAIR_OBSTACLES_H
#define CFS_MIGRATE_PAIR_OBSTACLES_H

#include "migrate/guest/context.h"

struct pair_subject {
	pid_t root;
	pid_t job; /* its cfs-job; 0: it is in no job yet */
	bool has_address;
	bool is_stopped; /* only then are its locks found */
	const char *cfs_type;
};

/* [worker] 0, or -errno and the first reason, with a remedy. */
int pair_find_obstacle(const struct pair_subject *subject, char ret_reason[REASON_MAX]);
/* [worker] The job is stopped. Is a file lock in the way of an epoch? */
bool pair_holds_lock(const struct pair_subject *subject);
/* REASON, with the settings that help if COMMAND is a server that needs several. */
void pair_advise(const char *command, const char *reason, char ret_text[REASON_MAX]);

#endif
