/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the leader does for stripe sets, apart from placing new ones (data_pool.h). Pure core. */
#ifndef CFS_CLUSTER_SHARD_PLAN_H
#define CFS_CLUSTER_SHARD_PLAN_H

#include "cluster/config/config_stripe.h"
#include "cluster/lease/balance.h"
#include "cluster/lease/placement.h"

/*
 * A new volume for a slot that is empty or lost. False if fewer than K other slots are usable and
 * alive, or if no node can take the slot.
 */
bool shard_plan_replacement(struct placement *p, const struct stripe *s, uint8_t slot,
			    struct cmd_shard_make *ret_cmd);
/* A move of a slot that shares its node with another, as after cfs recover. */
bool shard_plan_separation(const struct placement *p, const struct usages *all,
			   const struct stripe *s, struct cmd_fs_place *ret_cmd);
/* True: so many whole slots are empty that the set can have no object. */
bool shard_plan_is_empty(const struct config *c, const struct usages *all, const struct stripe *s);

#endif
