/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/client/doors.h"

#include "cluster/config/config_node.h"
#include "common/cleanup.h"
#include "wire/rpc/rpc.h"

static int may_come_in(void *ctx, uint32_t node, const uint8_t key[32])
{
	const struct config **slot = ctx;

	return config_gate(slot ? *slot : NULL, node, key);
}

static const char *other_hosts_of(void *ctx, const char *host, uint16_t port)
{
	const struct config **slot = ctx;

	return slot && *slot ? config_other_hosts(*slot, host, port) : NULL;
}

void doors_find_hosts(struct rpc *rpc, const struct config **slot)
{
	rpc_set_other_hosts(rpc, other_hosts_of, slot);
}

void doors_guard(struct rpc *rpc, const struct config **slot)
{
	doors_find_hosts(rpc, slot);
	rpc_set_gate(rpc, may_come_in, slot);
	if (slot && *slot)
		rpc_set_level(rpc, (*slot)->level);
}

/* Without memory the neighbours stay as they were: new nodes wait with the strangers. */
static void set_neighbours(struct rpc *rpc, const struct config *c)
{
	_cleanup_free_ const char **hosts = calloc(c->nr_nodes * HOSTS_MAX, sizeof(*hosts));
	_cleanup_free_ struct host_list *lists = calloc(c->nr_nodes, sizeof(*lists));
	size_t nr = 0;

	if (!hosts || !lists)
		return;
	for (size_t i = 0; i < c->nr_nodes; i++) {
		lists[i] = host_list_of(c->nodes[i].host, c->nodes[i].other_hosts);
		for (size_t k = 0; k < lists[i].nr; k++)
			hosts[nr++] = lists[i].v[k];
	}
	rpc_set_neighbours(rpc, hosts, nr);
}

void doors_set_config(struct rpc *rpc, const struct config **slot)
{
	set_neighbours(rpc, *slot);
	doors_guard(rpc, slot);
	rpc_check_gate(rpc);
}
