/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a command means for the snapshots that the schedule keeps. The checks take the table as the
 * command would leave it, and say on stderr why they refuse.
 */
#ifndef CFS_CLI_SNAPSHOT_RETENTION_H
#define CFS_CLI_SNAPSHOT_RETENTION_H

#include <stdio.h>

#include "cli/snapshot/link.h"

/* Refuses if the schedule would remove a snapshot from PLANNED that it keeps in REQUESTED. */
bool retention_check_removals(const struct link *l, const struct snapshot_table *planned,
			      const struct snapshot_table *requested);
/* Refuses if PLANNED with NR_MORE manual snapshots takes slots that the schedule needs. */
bool retention_check_slots(const struct link *l, const struct snapshot_table *planned,
			   size_t nr_more);
/* Waits until the schedule has removed what it no longer keeps, and names that. Returns the exit
 * status. */
int retention_finish(struct link *l, const struct snapshot_table *planned, FILE *out);
/* Says so if the schedule lacks slots now. */
void retention_warn(const struct link *l);

#endif
