/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The tasks of wire/tiers.h. Their objects belong to filesystem 0, which no sweep looks at. */
#ifndef CFS_CFSD_TIER_TIER_TASK_H
#define CFS_CFSD_TIER_TIER_TASK_H

#include "cfsd/tier/s3_client.h"
#include "wire/tiers.h"

struct tier_order {
	enum tier_task task;
	const struct config_tier *tier; /* is copied */
	uint64_t tester; /* names the test object; not 0, nor that of another running task */
	/* Called once, maybe before the return. With a negative STATUS, no result is known. */
	void (*done)(void *ctx, int status, const struct msg_tier_task_rep *result);
	void *ctx;
	struct object_name after; /* for TIER_LIST */
};

void tier_task_start(struct s3_client *client, const struct tier_order *order);

#endif
