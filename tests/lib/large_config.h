/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A configuration of many nodes, for unit tests. */
#ifndef CFS_TESTS_LIB_LARGE_CONFIG_H
#define CFS_TESTS_LIB_LARGE_CONFIG_H

#include <openssl/sha.h>
#include <stdio.h>

#include "cluster/config/config.h"

/* All are UP, and nodes 1 to 3 vote. Node 1 has the only filesystem. */
static inline struct config *large_config_new(uint32_t nr_nodes)
{
	struct config *c = config_new();

	c->cluster_id = c->version = 1;
	c->level = LEVEL_NEWEST;
	c->pid_bits = CONFIG_PID_BITS_MIN;
	c->next_node_id = nr_nodes + 1;
	for (uint32_t id = 1; id <= nr_nodes; id++) {
		struct config_node *n = config_add_node(c, id);

		*n = (struct config_node){
			.id = id, .port = 7480, .state = NODE_UP, .voter = id <= 3
		};
		snprintf(n->name, sizeof(n->name), "node%u", id);
		snprintf(n->host, sizeof(n->host), "10.0.%u.%u", id / 256, id % 256);
		SHA256((const uint8_t *)&id, sizeof(id), n->key);
	}
	*config_add_fs(c, 1) = (struct config_fs){ 1,	  "root", "/",	 1, 1,
						   { 1 }, 1,	  { 1 }, 1, .copies = 1 };
	return c;
}

/* The next version of C, in which NODE is down. */
static inline struct config *large_config_without(const struct config *c, uint32_t node)
{
	struct config *next = config_copy(c);

	next->version++;
	config_add_node(next, node)->state = NODE_DOWN;
	return next;
}

#endif
