/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The deputy of cfs migrate. It asks cfs-migrated for the move, and meanwhile serves the command's
 * requests for progress and to cancel (order.h). If the command ends, the move continues.
 */
#ifndef CFS_MIGRATE_DEPUTY_MOVE_H
#define CFS_MIGRATE_DEPUTY_MOVE_H

#include "migrate/deputy/deputy.h"

/*
 * Sends REQ to NODE for a user of group GID, and answers the command. FLAGS: enum goto_flags.
 * Returns the deputy's exit status; the caller must exit.
 */
int deputy_move(struct deputy *d, uint32_t node, const struct msg_goto_req *req, uint32_t gid,
		uint32_t flags);

#endif
