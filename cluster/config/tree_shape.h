/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The shape of the tree through which the nodes of a large cluster communicate. It is a pure
 * function of the configuration (docs/design/scaling.md).
 */
#ifndef CFS_CLUSTER_CONFIG_TREE_SHAPE_H
#define CFS_CLUSTER_CONFIG_TREE_SHAPE_H

#include "cluster/config/config.h"

enum {
	TREE_LEVEL = 8,
	TREE_SMALL_MAX = 32, /* a cluster of so many nodes needs no tree */
	/* Ids 1 to 16 are the first group, and ids 1 to 256 the first section. */
	TREE_GROUP = 16,
	TREE_SECTION = 256,
};

static inline bool config_is_large(const struct config *c)
{
	return c->level >= TREE_LEVEL && c->nr_nodes > TREE_SMALL_MAX;
}

/*
 * The head of the range that contains NODE: its lowest node that is UP and has neither a vote nor
 * a replica. SIZE is TREE_GROUP or TREE_SECTION. 0: the range has no such node.
 */
uint32_t tree_head(const struct config *c, uint32_t node, uint32_t size);
/* Voters and heads of sections are the leader's children. */
bool tree_is_top(const struct config *c, uint32_t node);
/* The parent of any other node; 0: its section has no head. */
uint32_t tree_parent_of(const struct config *c, uint32_t node);
/* True if the leader marks NODE as down when its heartbeats stop, without waiting for reports. */
bool tree_is_watched(const struct config *c, uint32_t node);
/* True if NODE must send its own heartbeats to the leader. */
bool tree_needs_heartbeats(const struct config *c, uint32_t node);

#endif
