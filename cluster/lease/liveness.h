/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether the leader takes a node for alive: by its heartbeats if it must send any, else by its
 * reports through the tree. Leases and promotions never depend on this. Pure; for lease_leader.c.
 */
#ifndef CFS_CLUSTER_LEASE_LIVENESS_H
#define CFS_CLUSTER_LEASE_LIVENESS_H

#include "cluster/lease/lease.h"

enum liveness {
	LIVENESS_UNKNOWN, /* the leader is new */
	LIVENESS_ALIVE,
	LIVENESS_LEAVING,
	LIVENESS_DEAD,
};

/* EV is a heartbeat or a report of P. */
void liveness_note(struct lease_peer *p, const struct lease_event *ev);
/* At the start of each tick. */
void liveness_update(struct lease_leader *l, const struct config *c, uint64_t now);
enum liveness liveness_of(const struct lease_leader *l, uint32_t node, uint64_t now);
/* Has a node of the tree missed its reports, without counting as dead yet? */
bool liveness_is_in_doubt(const struct lease_leader *l, uint64_t now);

#endif
