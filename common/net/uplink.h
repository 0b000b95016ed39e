/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The node's link to the LAN on which a job's address lies. */
#ifndef CFS_COMMON_UPLINK_H
#define CFS_COMMON_UPLINK_H

#include "common/net/rtnl.h"

struct uplink {
	struct rtnl_link link;
	struct ip network;
	struct ip own; /* an address of the node in it; family 0: none */
};

/* 0, -ENETUNREACH if no Ethernet link reaches IP without a router, or -errno. */
int uplink_find(const struct ip *ip, struct uplink *ret_uplink);
/* Is IP an address of this node? */
bool uplink_node_has(const struct ip *ip);
/* Is IP the address of the network itself, or its broadcast address? */
bool uplink_reserves(const struct uplink *uplink, const struct ip *ip);

#endif
