/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * This node as a client of an address. The address is on lo, so the node's own connections would
 * never leave it. Two nftables tables lead those that no server here takes to the director.
 */
#ifndef CFS_VIP_CALLER_H
#define CFS_VIP_CALLER_H

#include "vip/census.h"

struct caller {
	uint64_t fingerprint; /* of the rules that were last tried; 0: none */
	bool has_failed;
};

/* Once in every pass, after the servers'. DIRECTS: this node has the director's tables. */
void caller_step(struct caller *c, struct vip_node *node, const struct config_vip *vip,
		 const struct address *a, const struct census *census, bool directs);

#endif
