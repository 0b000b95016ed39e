/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which addresses of nodes have failed, by who can connect to whom. */
#include <stdio.h>

#include "cli/status/health_report.h"

/* A node with one address need not be on all networks. */
static bool is_on_all_networks(const struct health_report *r, size_t source)
{
	return r->map.has_answered[source] && *health_node_at(r, source)->other_hosts;
}

/* False also if the link of SOURCE is to blame: a third node reaches TARGET there, and has lost an
 * address of SOURCE. */
static bool has_failed(const struct health_report *r, size_t source, size_t target, size_t host)
{
	const struct health_map *m = &r->map;

	for (size_t third = 0; source < m->nr_targets && third < m->nr_sources; third++)
		if (third != source && third != target && is_on_all_networks(r, third) &&
		    !(m->failed_hosts[third][target] & 1u << host) &&
		    m->failed_hosts[third][source])
			return false;
	return m->failed_hosts[source][target] & 1u << host && is_on_all_networks(r, source);
}

static void add_failed_network(const struct health_report *r, size_t target, size_t host,
			       json_t *list)
{
	const struct config_node *to = health_node_at(r, target);
	const struct host_list hosts = host_list_of(to->host, to->other_hosts);
	const char *first = NULL;
	char more[48] = "";
	size_t nr = 0;

	for (size_t f = r->map.nr_sources; f-- > 0;) {
		if (f != target && has_failed(r, f, target, host)) {
			first = health_node_at(r, f)->name;
			nr++;
		}
	}
	if (nr > 1)
		snprintf(more, sizeof(more), " and %zu more", nr - 1);
	if (nr)
		json_object_set_new(
			list, hosts.v[host],
			json_sprintf("%s%s cannot reach %s at %s, only at another of its addresses",
				     first, more, to->name, hosts.v[host]));
}

json_t *health_failed_networks(const struct health_report *r)
{
	json_t *list = json_object();

	for (size_t t = 0; t < r->map.nr_targets; t++)
		for (size_t host = 0; host < HOSTS_MAX; host++)
			add_failed_network(r, t, host, list);
	return list;
}
