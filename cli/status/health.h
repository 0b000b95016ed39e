/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What one more death would stop, by the configuration and by who can connect to whom. Pure. */
#ifndef CFS_CLI_HEALTH_H
#define CFS_CLI_HEALTH_H

#include "cluster/client/port_probe.h"

enum { HEALTH_TARGETS_MAX = PORT_PROBE_NODES_MAX, HEALTH_SOURCES_MAX = HEALTH_TARGETS_MAX + 8 };

/*
 * Who can connect to whom, among a bounded number of nodes. The first nr_targets of them are up.
 * The others are only asked: a node may be down just because it cannot connect.
 */
struct health_map {
	uint32_t ids[HEALTH_SOURCES_MAX];
	size_t nr_targets, nr_sources;
	bool has_answered[HEALTH_SOURCES_MAX];
	uint8_t states[HEALTH_SOURCES_MAX][HEALTH_TARGETS_MAX][NODE_PORTS]; /* enum port_state */
	uint8_t failed_hosts[HEALTH_SOURCES_MAX][HEALTH_TARGETS_MAX]; /* as in port_probe_done */
};

/* The index of a node in the map; nr_sources: it has none. */
static inline size_t health_index_of(const struct health_map *m, uint32_t id)
{
	size_t i = 0;

	while (i < m->nr_sources && m->ids[i] != id)
		i++;
	return i;
}

/* The number of ports of TARGET that SOURCE cannot connect to; both are indexes. */
static inline unsigned health_closed_ports(const struct health_map *m, size_t source, size_t target)
{
	unsigned nr = 0;

	for (unsigned port = 0; port < NODE_PORTS; port++)
		nr += port_state_is_closed(m->states[source][target][port]);
	return nr;
}

/* Nothing listens there: a cfsd that has just ended stays UP until the leader misses it. */
static inline bool health_refuses_all(const struct health_map *m, size_t target)
{
	bool has_refused = false;

	if (target >= m->nr_targets || m->has_answered[target])
		return false;
	for (size_t source = 0; source < m->nr_sources; source++)
		for (unsigned port = 0; port < NODE_PORTS; port++) {
			const uint8_t state = m->states[source][target][port];

			if (state != PORT_REFUSED && state != PORT_UNKNOWN)
				return false;
			has_refused |= state == PORT_REFUSED;
		}
	return has_refused;
}

enum health_remedy {
	REMEDY_JOIN, /* the cluster has too few nodes */
	REMEDY_START, /* `other` is not up */
	REMEDY_CONNECT, /* `other` cannot be reached */
	REMEDY_SPACE, /* the disk of `other` is full */
	REMEDY_DISK, /* the disk of its replica on `other` has failed */
	REMEDY_COPIES, /* one copy was asked for */
	REMEDY_WAIT, /* the cluster is at it */
	/* `other` is not up, and a new node would not help: */
	REMEDY_START_ONLY, /* nothing else is sure to */
	REMEDY_START_OR_WAIT, /* a node that is up will get its vote */
	REMEDY_START_OR_DRAIN, /* its copy stays assigned to it until it is drained */
};

struct health_risk {
	uint32_t node; /* whose death it would be */
	uint32_t fs; /* that would stop; 0: the whole cluster */
	enum health_remedy remedy;
	uint32_t other;
};

/*
 * Empties the map and chooses its nodes: SELF, voters and servers come first. UP[i]: c->nodes[i] is
 * up. Nodes that are not, other than SELF, are left out unless WITH_DOWN.
 */
void health_choose(const struct config *c, const bool *up, uint32_t self, bool with_down,
		   struct health_map *ret_map);
/*
 * Of a cluster that has a quorum. A connection that is unknown counts as good. The cluster's risks
 * come first; those of filesystems are sorted by node and remedy. To be free()d. 0 or -ENOMEM.
 */
int health_judge(const struct config *c, const struct health_map *map,
		 struct health_risk **ret_risks, size_t *ret_nr);
/* Node SELF knows the voters of KNOWN only, and too few of those are up to tell it of CURRENT. */
bool health_is_left_behind(const struct config *known, const struct config *current, uint32_t self);

#endif
