/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/tree_shape.h"

#include <assert.h>

#include "cluster/config/config_pair.h"

uint32_t tree_head(const struct config *c, uint32_t node, uint32_t size)
{
	uint32_t first = (node - 1) / size * size + 1;
	bool has_replica[TREE_SECTION] = { 0 };

	assert(size <= TREE_SECTION);
	for (size_t i = 0; i < c->nr_fs; i++)
		for (size_t k = 0; k < c->fs[i].nr_members; k++)
			if (c->fs[i].members[k] - first < size)
				has_replica[c->fs[i].members[k] - first] = true;
	for (uint32_t i = 0; i < size; i++) {
		const struct config_node *n = config_node_by_id(c, first + i);

		if (n && n->state == NODE_UP && !n->voter && !has_replica[i])
			return n->id;
	}
	return 0;
}

bool tree_is_top(const struct config *c, uint32_t node)
{
	const struct config_node *n = config_node_by_id(c, node);

	return n && (n->voter || tree_head(c, node, TREE_SECTION) == node);
}

uint32_t tree_parent_of(const struct config *c, uint32_t node)
{
	uint32_t head = tree_head(c, node, TREE_GROUP);

	return head && head != node ? head : tree_head(c, node, TREE_SECTION);
}

bool tree_is_watched(const struct config *c, uint32_t node)
{
	const struct config_node *n = config_node_by_id(c, node);

	if (!config_is_large(c) || (n && (n->voter || n->nr_copies)))
		return true;
	for (size_t i = 0; i < c->nr_fs; i++)
		if (config_fs_is_member(&c->fs[i], node))
			return true;
	for (size_t i = 0; i < c->nr_pairs; i++)
		if (c->pairs[i].primary == node || c->pairs[i].standby == node)
			return true;
	return false;
}

bool tree_needs_heartbeats(const struct config *c, uint32_t node)
{
	return tree_is_watched(c, node) || tree_is_top(c, node);
}
