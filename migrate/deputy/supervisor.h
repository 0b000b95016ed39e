/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The part of cfs-deputy that starts a job again (docs/design/restarts.md). It lives as long as the
 * program, and reports the first start and the final end through the events of its struct follow.
 */
#ifndef CFS_MIGRATE_SUPERVISOR_H
#define CFS_MIGRATE_SUPERVISOR_H

#include "migrate/deputy/deputy.h"

/*
 * In place of follow_start(). ORDER gives the limit, the addresses and `has_standby`, and START
 * replaces its `start`. Both are copied. 0 or -errno.
 */
int supervisor_start(struct deputy *d, uint32_t node,
		     const struct msg_job_start_supervised_req *order,
		     const struct msg_job_start_req *start);
/* Continues the work of the supervisor on the node FROM. RECORD must stay valid. 0 or -errno. */
int supervisor_take_over(struct deputy *d, uint32_t from, const struct msg_job_standby_req *record);
/* If so, the output continues in a new file after a takeover. */
bool supervisor_relays_output(const struct msg_job_start_req *start);

#endif
