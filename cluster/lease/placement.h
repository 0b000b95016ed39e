/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which nodes have the copies of a filesystem. Administrators only say in the configuration what they want: so many copies, one more here,
 * one less there, a node without any. The leader asks here for the next step towards that, so whoever asked may die.
 *
 * Rules it keeps:
 *  - A copy that is in sync goes only when as many others as are due are in sync, alive and whole, and stay. So its replacement is made and
 *    verified first. Fewer are due only where there are not as many nodes that may have copies.
 *  - The server's copy never goes: another member is wanted as server first.
 *  - A node that shall have no copies gets none.
 *  - A node gets no second slot of a stripe set.
 *  - A new copy goes to the rack that has the fewest, and a surplus one leaves the rack that has the most.
 *  - Among such racks, a new copy goes to a node with its class of disk. Without one, it goes to another rather than wait.
 *  - A copy on a node that has been down for too long is rebuilt elsewhere, and goes only when its replacement is in sync.
 *  - A surplus copy stays while an in-sync one has damage that is not repaired: it may have the only good bytes.
 *  - A copy goes only when one that stays has been checked since, unless it is empty or its node was given up.
 *
 * Pure core.
 */
#ifndef CFS_CLUSTER_PLACEMENT_H
#define CFS_CLUSTER_PLACEMENT_H

#include "cluster/config/config.h"

/* A node takes no replacement for a copy that is still there while it is making so many. */
enum { PLACEMENT_MAKING_MAX = 4 };
/* From this level on every node checks its replica before a removal, which covers `may_be_damaged`. */
enum { PLACEMENT_CHECK_LEVEL = 11 };

/* The cluster at one moment. */
struct placement {
	const struct config *c;
	bool (*is_up)(const void *ctx, const struct config_node *n);
	bool (*is_whole)(const void *ctx, const struct config_fs *fs, uint32_t node);
	const void *ctx;
	size_t nr_stores;
	bool (*is_lost)(const void *ctx, uint32_t node); /* down for too long; NULL if copies are not rebuilt */
	bool (*may_be_damaged)(const void *ctx, const struct config_fs *fs); /* NULL: none is */
	bool (*is_checked)(const void *ctx, const struct config_fs *fs, uint32_t node); /* NULL: no check is needed */
	bool (*is_empty)(const void *ctx, const struct config_fs *fs, uint32_t node);	/* NULL: none is known to be */
	/* The free bytes of N if NR more replicas like that of FS fit there, else 0; negative or NULL: unknown. */
	int64_t (*room)(const void *ctx, const struct config_fs *fs, const struct config_node *n, unsigned nr);
	struct placement_node {
		uint32_t copies, making, served;
	} *nodes; /* in the order of the configuration's */
};

struct placement_step {
	enum { PLACEMENT_STAY, PLACEMENT_ADD, PLACEMENT_SERVE, PLACEMENT_DROP } what;
	uint32_t node;
};

#define PLACEMENT_SCOPE(name) __attribute__((cleanup(placement_release))) struct placement name = { 0 }

/* Without the two functions the configuration is believed. 0 or -ENOMEM. */
int placement_init(struct placement *p, const struct config *c, bool (*is_up)(const void *ctx, const struct config_node *n),
		   bool (*is_whole)(const void *ctx, const struct config_fs *fs, uint32_t node), const void *ctx);
void placement_release(struct placement *p);
/* It is counted as done when the next filesystem is asked about, so that they do not all choose the same node. */
struct placement_step placement_next(struct placement *p, const struct config_fs *fs);
/* The same for a copy that the caller gives to NODE. */
void placement_count_newcomer(struct placement *p, uint32_t node);
/* So many copies FS shall end up with, given the nodes that there are. */
size_t placement_due(const struct placement *p, const struct config_fs *fs);
/* Will a copy of FS be removed, now or when its replacement is in sync? */
bool placement_has_surplus(const struct config *c, const struct config_fs *fs);
/* Could one be removed now, if one that stays were checked? */
bool placement_awaits_check(const struct placement *p, const struct config_fs *fs);
/* Is all as it was asked for, and every copy in sync? */
bool placement_is_settled(const struct placement *p, const struct config_fs *fs);
/* Is it settled, and can it have one more member while a replica moves? */
bool placement_can_exchange(const struct placement *p, const struct config_fs *fs);
/* The node that could take over a replica of FS now; 0: none. */
uint32_t placement_replacement(const struct placement *p, const struct config_fs *fs);
/* Who should serve a new filesystem: one of the NR nodes AMONG, or of all if NR is 0. 0: none is up and has room. */
uint32_t placement_first_server(const struct placement *p, const uint32_t *among, size_t nr);

#endif
