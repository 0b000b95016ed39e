/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Where the data volumes of one pool should lie.
 *
 * A volume's weight is what it will hold when the pool is full: its bytes, and an equal share of
 * the free space. A node's fill is the weight of its replicas, divided by the space that the pool
 * has there. Evening out the fills deals empty volumes by number and full ones by size, with one
 * measure, so that no move undoes another. Pure core.
 */
#ifndef CFS_CLUSTER_DATA_POOL_H
#define CFS_CLUSTER_DATA_POOL_H

#include "cluster/lease/balance.h"
#include "cluster/lease/placement.h"

enum {
	POOL_DISK_REPLICAS = 6,
	/* A node with a replica sends heartbeats, so further nodes are used only for their space.
	 */
	POOL_EAGER_NODES = 64,
};

struct data_pool {
	const struct config *c;
	const struct usages *all;
	const struct placement *placement;
	unsigned pool;
	uint32_t code; /* If not 0, the pool has the shard volumes of that code and of its class. */
	enum disk_class disk_class; /* the pool's, unless too few nodes have it */
	size_t nr_volumes, nr_wanted;
	size_t nr_members; /* of a new volume */
	size_t nr_copying; /* volumes that are being copied to a node */
	double share; /* of the free space, for one replica */
	struct pool_node *nodes; /* in the order of the configuration's */
};

struct replica_move {
	uint32_t fs, from, to;
};

#define DATA_POOL_SCOPE(name) \
	__attribute__((cleanup(data_pool_release))) struct data_pool name = { 0 }

/* 0 or -ENOMEM. */
int data_pool_init(struct data_pool *p, const struct placement *placement, const struct usages *all,
		   unsigned pool, uint32_t code);
void data_pool_release(struct data_pool *p);
/*
 * The nodes of one more volume, its primary first, or those of one more stripe set. False: none is
 * due, or there is no place.
 */
bool data_pool_plan_volume(struct data_pool *p, struct wire_u32s *ret_members);
/* A replica of up to MAX_BYTES that should go to an emptier node. */
bool data_pool_plan_move(const struct data_pool *p, uint64_t max_bytes,
			 struct replica_move *ret_move);
/* Does it relieve a node that is nearly full, or go to one that has no replica at all? */
bool data_pool_is_urgent(const struct data_pool *p, const struct replica_move *move);
/* A replica that cannot catch up because its node is full. */
bool data_pool_plan_rescue(const struct data_pool *p, struct replica_move *ret_move);
/* A volume that another member should serve. */
bool data_pool_plan_primary(struct data_pool *p, struct replica_move *ret_move);

#endif
