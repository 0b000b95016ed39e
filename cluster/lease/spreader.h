/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the leader does by itself for spreading and racks: it turns spreading on, makes and retires
 * data volumes and stripe sets, evens them out (data_pool.h), and moves replicas of all filesystems
 * into different racks and onto their class of disks (class_plan.h). It only states wishes;
 * placement.h carries them out safely. Pure core.
 */
#ifndef CFS_CLUSTER_SPREADER_H
#define CFS_CLUSTER_SPREADER_H

#include "cluster/lease/balance.h"

enum {
	SPREADER_WARM_MS = 1500, /* A new leader has heard of all disks by then. */
	/* A replica larger than this moves only when moves have been due for so long. */
	SPREADER_CHEAP_BYTES = 1 << 20,
	SPREADER_STEADY_MS = 30000,
	/* After a move, the old node reports its free space only so much later. */
	SPREADER_FREED_MS = 5000,
	/* A node that hands its volumes over in order to stop must not get them back. */
	SPREADER_HANDOVER_MS = 3000,
	/* A pool that is unused for so long loses its empty volumes. They refuse puts meanwhile. */
	SPREADER_RETIRE_MS = 30000,
};

/* All zero at first. */
struct spreader {
	uint64_t since_ms, last_ms; /* it has been asked without a break */
	uint64_t even_ms; /* when no move was due or under way */
	bool is_urgent; /* a move since then was, so none waits for SPREADER_STEADY_MS */
	uint64_t served_evenly_ms;
	size_t nr_leaving; /* replicas, at the last step */
	uint64_t left_ms; /* when they were last fewer than before */
	uint64_t used_ms[NR_POOLS];
	uint64_t codes_sum, codes_ms; /* of the codes of all filesystems, and when that changed */
};

struct spreader_order {
	enum config_cmd type;
	union {
		struct cmd_fs_begin_spread begin;
		struct cmd_fs_choose_class choose;
		struct cmd_volume_make make;
		struct cmd_volume_retire retire;
		struct cmd_stripe_make make_stripe;
		struct cmd_stripe_retire retire_stripe;
		struct cmd_fs_place place;
		struct cmd_fs_want want;
	} cmd;
	const char *reason; /* of CMD_fs_place */
};

/* False: spreader_step() has nothing to do, and needs no usages. */
bool spreader_is_needed(const struct config *c);
/* To be asked once a second, and when its last order has been applied. True: there is an order. */
bool spreader_step(struct spreader *s, const struct config *c, const struct usages *all,
		   uint64_t now_ms, struct spreader_order *ret_order);

#endif
