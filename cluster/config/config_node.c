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
	struct node_address a = node_address_make(n->id, n->host, n->port);

	memcpy(a.other_hosts, n->other_hosts, sizeof(a.other_hosts));
	return a;
}

bool node_address_equal(const struct node_address *a, const struct node_address *b)
{
	return a->port == b->port && !strcmp(a->host, b->host) &&
	       !strcmp(a->other_hosts, b->other_hosts);
}

bool node_address_is_recorded(const struct config *c, const struct node_address *a)
{
	const struct config_node *n = config_node_by_id(c, a->node);

	return n && n->port == a->port && !strcmp(n->host, a->host) &&
	       !strcmp(n->other_hosts, a->other_hosts);
}

const char *config_other_hosts(const struct config *c, const char *host, uint16_t port)
{
	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++)
		if (*n->other_hosts && port >= n->port && port < n->port + NODE_PORTS &&
		    !strcmp(n->host, host))
			return n->other_hosts;
	return NULL;
}

void node_address_put(struct wire_writer *w, const struct node_address *a)
{
	const char *host = a->host, *others = a->other_hosts;

	wire_put_u32(w, &a->node);
	wire_put_name(w, &host);
	wire_put_u16(w, &a->port);
	wire_put_name(w, &others);
}

int node_address_get(struct wire_reader *r, struct node_address *ret_address)
{
	const char *host, *others;
	uint32_t node;
	uint16_t port;

	if (wire_get_u32(r, &node) < 0 || wire_get_name(r, &host) < 0 ||
	    wire_get_u16(r, &port) < 0 || wire_get_name(r, &others) < 0 ||
	    strlen(host) >= CONFIG_ADDRESS_MAX || strlen(others) >= OTHER_HOSTS_SIZE)
		return -EBADMSG;
	*ret_address = node_address_make(node, host, port);
	memcpy(ret_address->other_hosts, others, strlen(others));
	return 0;
}

static const char *host_fault(const struct config *c, const struct config_node *n, const char *host,
			      uint16_t port)
{
	const char *fault = address_fault(host, port, address_is_local(n->host));
	struct ip ip;

	if (fault || ip_parse(host, &ip) < 0)
		return fault;
	if (config_vip_between(c, &ip, &ip))
		return "it is the address of a service";
	return config_range_of(c, &ip) ? "it is in a range of addresses for jobs" : NULL;
}

const char *node_address_fault(const struct config *c, const struct node_address *a)
{
	const struct config_node *n = config_node_by_id(c, a->node);
	const struct host_list hosts = host_list_of(a->host, a->other_hosts);
	const char *fault = n ? NULL : "the cluster has no such node";

	for (size_t i = 0; i < hosts.nr && !fault; i++)
		fault = host_fault(c, n, hosts.v[i], a->port);
	return fault;
}

static bool shares_ports(const struct node_address *a, const struct node_address *b)
{
	const struct host_list of_a = host_list_of(a->host, a->other_hosts);
	const struct host_list of_b = host_list_of(b->host, b->other_hosts);

	for (size_t i = 0; i < of_a.nr; i++)
		if (host_list_has(&of_b, of_a.v[i]))
			return abs(a->port - b->port) < NODE_PORTS;
	return false;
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
	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		const struct node_address held = node_address_of(n);

		if (n->id != a->node && shares_ports(a, &held) && !is_listed(leaving, nr, n->id))
			return n;
	}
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
		if (earlier[i].node == a->node || shares_ports(a, &earlier[i]))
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
		memcpy(n->other_hosts, list[i].other_hosts, sizeof(n->other_hosts));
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
