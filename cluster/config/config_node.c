/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_node.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "cluster/config/address.h"
#include "cluster/config/config_address.h"
#include "cluster/config/config_apply.h"
#include "cluster/config/config_service.h"

struct node_address node_address_make(uint32_t node, const char *host, uint16_t port)
{
	struct node_address a = { .node = node, .port = port };

	snprintf(a.host, sizeof(a.host), "%s", host);
	return a;
}

struct node_address node_address_of(const struct config_node *n)
{
	return node_address_make(n->id, n->host, n->port);
}

bool node_address_equal(const struct node_address *a, const struct node_address *b)
{
	return a->port == b->port && !strcmp(a->host, b->host);
}

bool node_address_is_recorded(const struct config *c, const struct node_address *a)
{
	const struct config_node *n = config_node_by_id(c, a->node);

	return n && n->port == a->port && !strcmp(n->host, a->host);
}

void node_address_put(struct wire_writer *w, const struct node_address *a)
{
	const char *host = a->host;

	wire_put_u32(w, &a->node);
	wire_put_name(w, &host);
	wire_put_u16(w, &a->port);
}

int node_address_get(struct wire_reader *r, struct node_address *ret_address)
{
	const char *host;
	uint32_t node;
	uint16_t port;

	if (wire_get_u32(r, &node) < 0 || wire_get_name(r, &host) < 0 ||
	    wire_get_u16(r, &port) < 0 || strlen(host) >= CONFIG_ADDRESS_MAX)
		return -EBADMSG;
	*ret_address = node_address_make(node, host, port);
	return 0;
}

const char *node_address_fault(const struct config *c, const struct node_address *a)
{
	const struct config_node *n = config_node_by_id(c, a->node);
	const char *fault;
	struct ip ip;

	if (!n)
		return "the cluster has no such node";
	fault = address_fault(a->host, a->port, address_is_local(n->host));
	if (fault || ip_parse(a->host, &ip) < 0)
		return fault;
	if (config_vip_between(c, &ip, &ip))
		return "it is the address of a service";
	return config_range_of(c, &ip) ? "it is in a range of addresses for jobs" : NULL;
}

static bool shares_ports(const struct node_address *a, const char *host, uint16_t port)
{
	return abs(a->port - port) < NODE_PORTS && !strcmp(a->host, host);
}

static bool is_listed(const struct node_address *list, size_t nr, uint32_t node)
{
	for (size_t i = 0; i < nr; i++)
		if (list[i].node == node)
			return true;
	return false;
}

/* As node_address_holder(), but the nodes of LEAVING do not count. */
static const struct config_node *find_holder(const struct config *c, const struct node_address *a,
					     const struct node_address *leaving, size_t nr)
{
	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++)
		if (n->id != a->node && shares_ports(a, n->host, n->port) &&
		    !is_listed(leaving, nr, n->id))
			return n;
	return NULL;
}

const struct config_node *node_address_holder(const struct config *c, const struct node_address *a)
{
	return find_holder(c, a, NULL, 0);
}

/* Of two changes for one node or one address, the first counts. */
static bool is_repeated(const struct node_address *earlier, size_t nr, const struct node_address *a)
{
	for (size_t i = 0; i < nr; i++)
		if (earlier[i].node == a->node || shares_ports(a, earlier[i].host, earlier[i].port))
			return true;
	return false;
}

size_t node_addresses_filter(const struct config *c, struct node_address *list, size_t nr)
{
	size_t kept = 0;

	for (size_t i = 0; i < nr; i++)
		if (!node_address_is_recorded(c, &list[i]) && !node_address_fault(c, &list[i]) &&
		    !is_repeated(list, kept, &list[i]))
			list[kept++] = list[i];
	/* A node whose change is dropped keeps its address, which another change may need. */
	do {
		nr = kept;
		for (size_t i = kept; i-- > 0;)
			if (find_holder(c, &list[i], list, kept))
				list[i] = list[--kept];
	} while (kept < nr);
	return kept;
}

int apply_nodes_set_address(struct config *c, const struct cmd_nodes_set_address *cmd)
{
	struct wire_reader r = wire_reader_of(&cmd->addresses);
	struct node_address list[NODE_ADDRESSES_MAX];
	size_t nr = 0;

	if (c->level < CONFIG_NODE_CHANGE_LEVEL)
		return -EOPNOTSUPP;
	while (nr < NODE_ADDRESSES_MAX && node_address_get(&r, &list[nr]) == 0)
		nr++;
	nr = node_addresses_filter(c, list, nr);
	for (size_t i = 0; i < nr; i++) {
		struct config_node *n = (struct config_node *)config_node_by_id(c, list[i].node);

		memcpy(n->host, list[i].host, sizeof(n->host));
		n->port = list[i].port;
	}
	return nr ? 0 : -EINVAL;
}

int apply_node_rename(struct config *c, const struct cmd_node_rename *cmd)
{
	struct config_node *n = (struct config_node *)config_node_by_id(c, cmd->node);

	if (c->level < CONFIG_NODE_CHANGE_LEVEL)
		return -EOPNOTSUPP;
	if (!n)
		return -ENOENT;
	if (!apply_name_is_good(cmd->node_name, sizeof(n->name)))
		return -EINVAL;
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (&c->nodes[i] != n && !strcasecmp(c->nodes[i].name, cmd->node_name))
			return -EEXIST;
	snprintf(n->name, sizeof(n->name), "%s", cmd->node_name);
	return 0;
}
