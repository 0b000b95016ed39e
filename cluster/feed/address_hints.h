/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Addresses at which nodes are said to listen, and which the configuration does not have. They let
 * nodes find each other before a quorum can record a change. A wrong hint costs one failed dial,
 * because a node is recognised by its key. Pure.
 */
#ifndef CFS_CLUSTER_ADDRESS_HINTS_H
#define CFS_CLUSTER_ADDRESS_HINTS_H

#include "cluster/config/config_node.h"

enum {
	ADDRESS_HINT_MS = 60000,
	ADDRESS_CLAIM_MS = 2000, /* A hint that a node gave about itself is a claim for so long. */
};

struct address_hint {
	struct node_address address;
	uint64_t until_ms, claim_until_ms;
};

struct address_hints {
	struct address_hint *v; /* common/by_id.h */
	size_t nr;
};

void address_hints_release(struct address_hints *h);
/* Node FROM has said that a node listens at A. */
void address_hints_note(struct address_hints *h, const struct config *c, uint32_t from,
			const struct node_address *a, uint64_t now_ms);
/* These two return NULL if there is none. */
const struct node_address *address_hint_of(const struct address_hints *h, uint32_t node,
					   uint64_t now_ms);
const struct node_address *address_claim_of(const struct address_hints *h, uint32_t node,
					    uint64_t now_ms);
/* The claims that the leader can record in C now. Returns their number. */
size_t address_hints_to_record(const struct address_hints *h, const struct config *c,
			       uint64_t now_ms, struct node_address ret_list[NODE_ADDRESSES_MAX]);

#endif
