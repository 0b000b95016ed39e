/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The tier_ops that all loops of a daemon share. */
#ifndef CFS_CFSD_TIER_TIERS_H
#define CFS_CFSD_TIER_TIERS_H

#include "fs/objects/object.h"

/* On the thread of the loop whose call has failed. */
typedef void (*tier_failed)(void *ctx, uint32_t tier, const char *problem);

struct tiers {
	struct tier_ops ops; /* first */
	tier_failed failed;
	void *ctx;
};

void tiers_init(struct tiers *tiers, tier_failed failed, void *ctx);

#endif
