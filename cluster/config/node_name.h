/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Node names as people type them. config_node_called() takes the first of these that matches:
 * the exact name, the node's id, the name in another letter case, the name with a domain added,
 * and the name with its domain left out. If that matches several nodes, it finds none.
 *
 * Replicated commands must not use these rules: voters of earlier releases do not have them.
 */
#ifndef CFS_CLUSTER_NODE_NAME_H
#define CFS_CLUSTER_NODE_NAME_H

#include "cluster/config/config.h"
#include "common/text.h"

enum { NODE_NAME_WHY_MAX = 512 };

/* config_node_called() for text without a NUL. */
const struct config_node *node_name_find(const struct config *c, struct text word);
/* Says why WORD names no node, and returns RET_WHY. */
const char *node_name_explain(const struct config *c, struct text word,
			      char ret_why[NODE_NAME_WHY_MAX]);
/* The target of a move as nodes expect it: "home", "best" or an exact name. Or NULL. */
const char *node_name_target(const struct config *c, struct text word);
/* Whether WORD asks for the least loaded node. A node that is called "best" comes first. */
bool node_name_is_best(const struct config *c, struct text word);
/* Whether NAME is no node's name, but differs from one only in letter case. */
bool node_name_clashes(const struct config *c, const char *name);

#endif
