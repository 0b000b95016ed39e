/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/status/health.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/lookup.h"

enum { NODES_TO_SURVIVE = 3 };

/* ---- whom to ask ---- */

static void add(struct health_map *m, uint32_t id, size_t max)
{
	if (m->nr_sources < max && health_index_of(m, id) == m->nr_sources)
		m->ids[m->nr_sources++] = id;
}

static void add_if_up(struct health_map *m, const struct config *c, const bool *up, uint32_t id)
{
	const struct config_node *n = config_node_by_id(c, id);

	if (n && up[n - c->nodes])
		add(m, id, HEALTH_TARGETS_MAX);
}

void health_choose(const struct config *c, const bool *up, uint32_t self, bool with_down,
		   struct health_map *ret_map)
{
	struct health_map *m = memset(ret_map, 0, sizeof(*m));

	add_if_up(m, c, up, self);
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].voter)
			add_if_up(m, c, up, c->nodes[i].id);
	for (size_t i = 0; i < c->nr_fs; i++)
		add_if_up(m, c, up, c->fs[i].server);
	for (size_t i = 0; i < c->nr_nodes; i++)
		add_if_up(m, c, up, c->nodes[i].id);
	m->nr_targets = m->nr_sources;
	if (config_node_by_id(c, self))
		add(m, self, HEALTH_SOURCES_MAX);
	for (size_t i = 0; i < c->nr_nodes && with_down; i++)
		if (!up[i])
			add(m, c->nodes[i].id, HEALTH_SOURCES_MAX);
}

/* ---- what is known ---- */

static uint8_t state_between(const struct health_map *m, uint32_t from, uint32_t to, unsigned port)
{
	size_t f = health_index_of(m, from), t = health_index_of(m, to);

	if (f == t || f == m->nr_sources || t >= m->nr_targets)
		return PORT_UNKNOWN;
	return m->states[f][t][port];
}

static bool is_blocked(const struct health_map *m, uint32_t from, uint32_t to, unsigned port)
{
	return port_state_is_closed(state_between(m, from, to, port));
}

/* ---- the quorum ---- */

/* A node sends consensus messages only on connections that it has dialled, so both must get out. */
static bool can_talk(const struct health_map *m, uint32_t a, uint32_t b)
{
	return !is_blocked(m, a, b, PORT_CLUSTER) && !is_blocked(m, b, a, PORT_CLUSTER);
}

static bool could_lead(const struct config *c, const struct health_map *m, uint32_t leader,
		       uint32_t dead)
{
	size_t nr_voters = 0, nr_votes = 0;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		if (!n->voter)
			continue;
		nr_voters++;
		nr_votes += n->id != dead && n->state == NODE_UP && can_talk(m, leader, n->id);
	}
	return 2 * nr_votes > nr_voters;
}

static bool quorum_survives(const struct config *c, const struct health_map *m, uint32_t dead)
{
	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++)
		if (n->voter && n->id != dead && n->state == NODE_UP &&
		    could_lead(c, m, n->id, dead))
			return true;
	return false;
}

/* The node whose cluster port the most others cannot reach; 0: none. */
static uint32_t least_reachable(const struct health_map *m)
{
	uint32_t worst = 0;
	size_t most = 0;

	for (size_t t = 0; t < m->nr_targets; t++) {
		size_t nr = 0;

		for (size_t f = 0; f < m->nr_targets; f++)
			nr += is_blocked(m, m->ids[f], m->ids[t], PORT_CLUSTER);
		if (nr > most) {
			most = nr;
			worst = m->ids[t];
		}
	}
	return worst;
}

/* Any of the voters may be the leader, which has to connect to the node. */
static bool could_get_vote(const struct config *c, const struct health_map *m,
			   const struct config_node *node)
{
	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++)
		if (n->voter && n->state == NODE_UP && !can_talk(m, n->id, node->id))
			return false;
	return !node->voter && node->state == NODE_UP;
}

/* The leader changes a vote only when all other voters have the previous change. */
static enum health_remedy down_voter_remedy(const struct config *c, const struct health_map *m)
{
	size_t nr_down = 0;
	bool has_spare = false;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		nr_down += n->voter && n->state != NODE_UP;
		has_spare = has_spare || could_get_vote(c, m, n);
	}
	if (nr_down > 1)
		return REMEDY_START_ONLY;
	return has_spare ? REMEDY_START_OR_WAIT : REMEDY_START;
}

static struct health_risk quorum_remedy(const struct config *c, const struct health_map *m)
{
	uint32_t down_voter = 0, down = 0, blocked = least_reachable(m);
	size_t nr_up = 0;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		if (n->state == NODE_UP)
			nr_up++;
		else if (n->voter)
			down_voter = n->id;
		else if (!down || n->state != NODE_NEVERUP)
			down = n->id;
	}
	if (c->nr_nodes < NODES_TO_SURVIVE)
		return (struct health_risk){ .remedy = REMEDY_JOIN };
	if (down_voter)
		return (struct health_risk){ .remedy = down_voter_remedy(c, m),
					     .other = down_voter };
	if (nr_up < NODES_TO_SURVIVE)
		return (struct health_risk){ .remedy = REMEDY_START, .other = down };
	return (struct health_risk){ .remedy = blocked ? REMEDY_CONNECT : REMEDY_WAIT,
				     .other = blocked };
}

/* ---- filesystems ---- */

/* One node that gets through is enough: mounts ask it to relay. */
static bool could_serve(const struct health_map *m, uint32_t node, uint32_t dead)
{
	bool is_closed = false;

	for (size_t f = 0; f < m->nr_targets; f++) {
		uint8_t state = state_between(m, m->ids[f], node, PORT_FILES);

		if (state == PORT_OPEN && m->ids[f] != dead)
			return true;
		is_closed |= port_state_is_closed(state);
	}
	return !is_closed;
}

/* The node that the filesystem hangs on; 0: there is a second one, or it has stopped already. */
static uint32_t last_replica(const struct config *c, const struct health_map *m,
			     const struct config_fs *fs)
{
	uint32_t node = node_is_up(c, fs->server) ? fs->server : 0;

	for (size_t i = 0; i < fs->nr_in_sync; i++) {
		if (fs->in_sync[i] == node || !node_is_up(c, fs->in_sync[i]))
			continue;
		if (!node)
			node = fs->in_sync[i];
		else if (could_serve(m, fs->in_sync[i], node))
			return 0;
	}
	return node;
}

/* Why OTHER is no second replica beside r->node. */
static void blame(const struct config *c, const struct health_map *m,
		  const struct config_node *other, struct health_risk *r)
{
	r->other = other->id;
	if (!node_is_up(c, other->id)) {
		r->remedy = REMEDY_START;
	} else if (!could_serve(m, other->id, r->node)) {
		r->remedy = REMEDY_CONNECT;
	} else if (is_blocked(m, other->id, r->node, PORT_FILES)) {
		r->remedy = REMEDY_CONNECT;
		r->other = r->node;
	} else {
		r->remedy = other->disk_full ? REMEDY_SPACE : REMEDY_WAIT;
	}
}

/* Of the nodes that could have the second replica: members first, and of those one that is up. */
static const struct config_node *best_second(const struct config *c, const struct config_fs *fs,
					     uint32_t first)
{
	const struct config_node *best = NULL;
	int best_rank = -1;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		bool is_member = config_fs_is_member(fs, n->id);
		int rank = 4 * is_member + 2 * (n->state == NODE_UP) + !n->disk_full;

		if (n->id != first && (is_member || n->use == NODE_STORES) && rank > best_rank) {
			best = n;
			best_rank = rank;
		}
	}
	return best;
}

static struct health_risk fs_risk(const struct config *c, const struct health_map *m,
				  const struct config_fs *fs, uint32_t node)
{
	struct health_risk r = { .node = node, .fs = fs->id, .remedy = REMEDY_COPIES };
	const struct config_node *second;

	if (fs->copies == 1)
		return r;
	second = best_second(c, fs, node);
	if (second)
		blame(c, m, second, &r);
	else
		r.remedy = REMEDY_JOIN;
	if (r.remedy == REMEDY_START && fs->nr_members >= fs->copies)
		r.remedy = REMEDY_START_OR_DRAIN;
	return r;
}

static int compare(const void *pa, const void *pb)
{
	const struct health_risk *a = pa, *b = pb;

	if (a->node != b->node)
		return a->node < b->node ? -1 : 1;
	if (a->remedy != b->remedy)
		return a->remedy < b->remedy ? -1 : 1;
	if (a->other != b->other)
		return a->other < b->other ? -1 : 1;
	return (a->fs > b->fs) - (a->fs < b->fs);
}

int health_judge(const struct config *c, const struct health_map *map,
		 struct health_risk **ret_risks, size_t *ret_nr)
{
	struct health_risk *risks = calloc(c->nr_nodes + c->nr_fs + 1, sizeof(*risks));
	size_t nr = 0, nr_voters;

	if (!risks)
		return -ENOMEM;
	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		if (!n->voter || n->state != NODE_UP || quorum_survives(c, map, n->id))
			continue;
		risks[nr] = quorum_remedy(c, map);
		risks[nr++].node = n->id;
	}
	nr_voters = nr;
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		uint32_t node = fs->stripe ? 0 : last_replica(c, map, fs);

		if (node)
			risks[nr++] = fs_risk(c, map, fs, node);
	}
	qsort(risks + nr_voters, nr - nr_voters, sizeof(*risks), compare);
	*ret_risks = risks;
	*ret_nr = nr;
	return 0;
}

bool health_is_left_behind(const struct config *known, const struct config *current, uint32_t self)
{
	size_t nr_voters = 0, nr_up = 0;
	bool self_votes = false, has_changed = false;

	if (known->version >= current->version || node_is_up(current, self))
		return false;
	for (size_t i = 0; i < known->nr_nodes; i++) {
		const struct config_node *was = &known->nodes[i];
		const struct config_node *is = config_node_by_id(current, was->id);

		if (!was->voter)
			continue;
		nr_voters++;
		nr_up += node_is_up(current, was->id);
		self_votes |= was->id == self;
		has_changed |= !is || !is->voter;
	}
	for (size_t i = 0; i < current->nr_nodes; i++) {
		const struct config_node *was = config_node_by_id(known, current->nodes[i].id);

		has_changed |= current->nodes[i].voter && !(was && was->voter);
	}
	/* The majority of cluster/client/voices.h. */
	return has_changed && !(nr_up && 2 * (nr_up + self_votes) > nr_voters);
}
