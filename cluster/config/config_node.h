/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Changes of a node's address and name. Its id and its key stay. Pure. */
#ifndef CFS_CLUSTER_CONFIG_NODE_H
#define CFS_CLUSTER_CONFIG_NODE_H

#include "cluster/config/config.h"

#define CONFIG_NODE_CHANGE_LEVEL 9u

enum { NODE_ADDRESSES_MAX = 256 }; /* in one command or message */

struct node_address {
	uint32_t node;
	char host[CONFIG_ADDRESS_MAX]; /* numeric */
	uint16_t port; /* base port */
	char other_hosts[OTHER_HOSTS_SIZE];
};

/* HOST must fit. */
struct node_address node_address_make(uint32_t node, const char *host, uint16_t port);
struct node_address node_address_of(const struct config_node *n);
/* Compares the ports, and the hosts in their order. */
bool node_address_equal(const struct node_address *a, const struct node_address *b);
/* Whether C has the node at this address. */
bool node_address_is_recorded(const struct config *c, const struct node_address *a);
/* The other addresses of the node that listens at HOST and PORT, which is any of its ports. NULL:
 * none. */
const char *config_other_hosts(const struct config *c, const char *host, uint16_t port);

void node_address_put(struct wire_writer *w, const struct node_address *a);
/* 0 or -EBADMSG. */
int node_address_get(struct wire_reader *r, struct node_address *ret_address);

/*
 * Why the node can never have this address, as a clause for a message; NULL: it can, unless
 * node_address_holder() has it.
 */
const char *node_address_fault(const struct config *c, const struct node_address *a);
/* Another node that has one of the ports of A, or NULL. */
const struct config_node *node_address_holder(const struct config *c, const struct node_address *a);
/* Keeps those of LIST that nodes_set_address would change, and returns their number. */
size_t node_addresses_filter(const struct config *c, struct node_address *list, size_t nr);

static inline bool node_is_up(const struct config *c, uint32_t id)
{
	const struct config_node *n = config_node_by_id(c, id);

	return n && n->state == NODE_UP;
}

#endif
