/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The groups of a run. A definition outlasts a login, so it must not preserve a revoked group. */
#ifndef CFS_MIGRATE_DECLARED_ACCOUNT_H
#define CFS_MIGRATE_DECLARED_ACCOUNT_H

#include "cluster/config/config_job.h"

struct account {
	uint32_t gid;
	struct wire_u32s groups;
};

/* The stored groups that the user still has on this node; all, if the node does not know the user.
 */
void account_find(const struct config_job *job, struct account *ret_account);

#endif
