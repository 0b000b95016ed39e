/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The deputy's part in cfs run --pair. */
#ifndef CFS_MIGRATE_DEPUTY_DEPUTY_PAIR_H
#define CFS_MIGRATE_DEPUTY_DEPUTY_PAIR_H

#include "migrate/deputy/deputy.h"

/* Why no job on NODE can be paired now; NULL if one can. */
const char *deputy_pair_obstacle(const struct deputy *d, uint32_t node);
/*
 * Blocks until the job that has just started is protected or has ended, so that none of its output
 * is shown before. Otherwise it kills the job, and returns -errno and the reason.
 */
int deputy_pair(struct deputy *d, const struct msg_job_start_rep *job, uint32_t epoch_ms,
		char *ret_reason, size_t size);

#endif
