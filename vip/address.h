/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A cluster address on one of its members: finds the interface, makes sure that no other host has
 * the address, and puts it on lo, where the kernel takes its packets but does not announce it.
 */
#ifndef CFS_VIP_ADDRESS_H
#define CFS_VIP_ADDRESS_H

#include "vip/node.h"

enum address_state { ADDRESS_PROBING, ADDRESS_READY, ADDRESS_TAKEN, ADDRESS_FAILED };

struct address {
	enum address_state state;
	struct rtnl_link link; /* index 0: not found */
	struct ip own; /* this node's address on the link; family 0: none */
	char problem[SERVICE_PROBLEM_MAX]; /* why it is taken or has failed */

	char interface[IF_NAMESIZE]; /* the setting by which the link was found */
	bool is_on_loopback, is_on_other_link;
	int probe_sock;
	unsigned nr_probes;
	uint64_t probe_ms; /* when the next step of probing is due */
	bool is_free, is_taken; /* what probing has found */
};

void address_init(struct address *a);
void address_release(struct address *a);
/* Finds the state, and changes nothing on the node. */
void address_check(struct address *a, struct vip_node *node, const struct config_vip *vip);
/* Once in every pass. */
void address_step(struct address *a, struct vip_node *node, const struct config_vip *vip);

#endif
