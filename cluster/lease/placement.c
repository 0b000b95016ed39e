/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/lease/placement.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cluster/config/config_spread.h"

static bool said_to_be_up(const void *ctx, const struct config_node *n)
{
	(void)ctx;
	return n->state == NODE_UP;
}

static bool said_to_be_whole(const void *ctx, const struct config_fs *fs, uint32_t node)
{
	const struct config_node *n = config_node_by_id(ctx, node);

	(void)fs;
	return n && n->state == NODE_UP;
}

/* The place behind the last is for ids of no node. */
static struct placement_node *counts_of(const struct placement *p, uint32_t node)
{
	const struct config_node *n = config_node_by_id(p->c, node);

	return &p->nodes[n ? (size_t)(n - p->c->nodes) : p->c->nr_nodes];
}

int placement_init(struct placement *p, const struct config *c, bool (*is_up)(const void *ctx, const struct config_node *n),
		   bool (*is_whole)(const void *ctx, const struct config_fs *fs, uint32_t node), const void *ctx)
{
	*p = (struct placement){ c, is_up ? is_up : said_to_be_up, is_up ? is_whole : said_to_be_whole, is_up ? ctx : c, config_nr_stores(c) };
	p->nodes = calloc(c->nr_nodes + 1, sizeof(*p->nodes));
	if (!p->nodes)
		return -ENOMEM;
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		counts_of(p, fs->want ? fs->want : fs->server)->served += !fs->is_data;
		for (size_t i = 0; i < fs->nr_members; i++) {
			counts_of(p, fs->members[i])->copies++;
			counts_of(p, fs->members[i])->making += !config_fs_in_sync(fs, fs->members[i]) ||
				(fs->lacks_shards && p->is_whole(p->ctx, fs, fs->members[i]));
		}
	}
	return 0;
}

void placement_release(struct placement *p)
{
	free(p->nodes);
}

/* ---- how a filesystem is ---- */

static bool is_up(const struct placement *p, uint32_t node)
{
	const struct config_node *n = config_node_by_id(p->c, node);

	return n && p->is_up(p->ctx, n);
}

static bool stays(const struct placement *p, const struct config_fs *fs, uint32_t node)
{
	return !config_fs_is_leaving(p->c, fs, node);
}

/* Could the filesystem go on with this copy alone? */
static bool is_good(const struct placement *p, const struct config_fs *fs, uint32_t node)
{
	return config_fs_in_sync(fs, node) && p->is_whole(p->ctx, fs, node);
}

static size_t nr_staying(const struct placement *p, const struct config_fs *fs, bool only_good)
{
	size_t nr = 0;

	for (size_t i = 0; i < fs->nr_members; i++)
		nr += stays(p, fs, fs->members[i]) && (!only_good || is_good(p, fs, fs->members[i]));
	return nr;
}

size_t placement_due(const struct placement *p, const struct config_fs *fs)
{
	size_t nodes = p->nr_stores, places = CONFIG_MEMBERS_MAX - (fs->nr_members - nr_staying(p, fs, false));

	for (size_t i = 0; i < fs->nr_leaving; i++)
		nodes -= nodes && config_node_stores(p->c, fs->leaving[i]);
	return MIN(fs->copies, MAX(1, MIN(nodes, places)));
}

bool placement_has_surplus(const struct config *c, const struct config_fs *fs)
{
	for (size_t i = 0; i < fs->nr_members; i++)
		if (config_fs_is_leaving(c, fs, fs->members[i]))
			return true;
	return fs->nr_members > fs->copies;
}

bool placement_is_settled(const struct placement *p, const struct config_fs *fs)
{
	return !fs->want && fs->nr_members == placement_due(p, fs) && nr_staying(p, fs, true) == fs->nr_members;
}

bool placement_can_exchange(const struct placement *p, const struct config_fs *fs)
{
	return fs->nr_members < CONFIG_MEMBERS_MAX && placement_is_settled(p, fs);
}

/* ---- whom to choose ---- */

static uint32_t lost_member(const struct placement *p, const struct config_fs *fs)
{
	for (size_t i = 0; p->is_lost && i < fs->nr_members; i++)
		if (p->is_lost(p->ctx, fs->members[i]))
			return fs->members[i];
	return 0;
}

/* By their number alone, the smallest nodes would get all replicas of data volumes, since they have the fewest. */
static uint32_t crowding(uint32_t copies, int64_t room)
{
	return room < 0 ? copies : UINT32_MAX - (uint32_t)MIN((room >> 20) / (copies + 1), UINT32_MAX);
}

/* The node with room and the fewest copies. A full one is better than too few copies, but is no REPLACEMENT. */
static uint32_t pick_newcomer(const struct placement *p, const struct config_fs *fs, bool replacement)
{
	const uint32_t lost = lost_member(p, fs);
	const struct config_node *best = NULL;
	uint64_t least = UINT64_MAX;

	for (size_t i = 0; i < p->c->nr_nodes; i++) {
		const struct config_node *n = &p->c->nodes[i];
		const int64_t room = fs->is_data && p->room ? p->room(p->ctx, fs, n, p->nodes[i].making + 1) : -1;
		const bool is_full = n->disk_full || !room;
		uint64_t cost = (uint64_t)is_full << 40 | (uint64_t)config_rack_mates(p->c, fs, n->id, lost) << 33 |
				(uint64_t)!config_node_has_class(n, config_fs_class(fs)) << 32 | crowding(p->nodes[i].copies, room);

		if (cost >= least || n->use != NODE_STORES || config_fs_occupies(p->c, fs, n->id) || !p->is_up(p->ctx, n))
			continue;
		if (replacement && (is_full || p->nodes[i].making >= PLACEMENT_MAKING_MAX))
			continue;
		best = n;
		least = cost;
	}
	return best ? best->id : 0;
}

uint32_t placement_replacement(const struct placement *p, const struct config_fs *fs)
{
	return fs->nr_members < CONFIG_MEMBERS_MAX ? pick_newcomer(p, fs, true) : 0;
}

/* The copies to be rebuilt. That needs a source, and no other nodes than an administrator has named. */
static size_t nr_lost(const struct placement *p, const struct config_fs *fs)
{
	size_t nr = 0;

	for (size_t i = 0; p->is_lost && !fs->chosen && i < fs->nr_members; i++)
		nr += stays(p, fs, fs->members[i]) && p->is_lost(p->ctx, fs->members[i]);
	return nr && is_good(p, fs, fs->server) ? nr : 0;
}

/* The one that is wanted as server gets its copy beside all others. */
static uint32_t pick_member(const struct placement *p, const struct config_fs *fs)
{
	size_t due = placement_due(p, fs);

	/* A shard volume that is lost gets a successor, not a copy (shard_plan.h). */
	if (fs->nr_members == CONFIG_MEMBERS_MAX || (fs->stripe && !is_good(p, fs, fs->server)))
		return 0;
	if (fs->want && !config_fs_is_member(fs, fs->want) && is_up(p, fs->want))
		return fs->want;
	return nr_staying(p, fs, false) - nr_lost(p, fs) < due ? pick_newcomer(p, fs, fs->nr_members >= due) : 0;
}

/* Who takes over from a server that is leaving, unless an administrator has chosen one who is there. */
static uint32_t pick_successor(const struct placement *p, const struct config_fs *fs)
{
	uint32_t best = 0;

	if (stays(p, fs, fs->server) || is_up(p, fs->want))
		return 0;
	for (size_t i = 0; i < fs->nr_in_sync; i++) {
		uint32_t id = fs->in_sync[i];

		if (site_quorum_bars(p->c, id))
			continue;
		if (stays(p, fs, id) && is_good(p, fs, id) && (!best || counts_of(p, id)->served < counts_of(p, best)->served))
			best = id;
	}
	return best;
}

/* It is in sync, or will be again by itself. */
static bool is_worth_keeping(const struct placement *p, const struct config_fs *fs, uint32_t node)
{
	return config_fs_in_sync(fs, node) || (is_up(p, node) && !config_node_by_id(p->c, node)->disk_full);
}

/* Any other copy is worth nothing as long as the server's is good. */
static uint32_t pick_leaver(const struct placement *p, const struct config_fs *fs)
{
	bool enough = nr_staying(p, fs, true) >= placement_due(p, fs);

	for (size_t i = 0; i < fs->nr_members; i++) {
		uint32_t id = fs->members[i];

		if (id != fs->server && !stays(p, fs, id) && (is_worth_keeping(p, fs, id) ? enough : is_good(p, fs, fs->server)))
			return id;
	}
	return 0;
}

static bool is_dead(const struct placement *p, const struct config_fs *fs, uint32_t node)
{
	return !is_up(p, node) && !is_good(p, fs, node);
}

/* Is a copy being made that has to take the place of a dead one? Until then even the dead one is better than none. */
static bool is_rebuilding(const struct placement *p, const struct config_fs *fs)
{
	size_t living = 0;

	for (size_t i = 0; i < fs->nr_members; i++)
		living += stays(p, fs, fs->members[i]) && !is_dead(p, fs, fs->members[i]);
	return p->is_lost && living <= fs->copies && living > nr_staying(p, fs, true);
}

static bool lacks_class(const struct placement *p, const struct config_fs *fs, uint32_t node)
{
	const struct config_node *n = config_node_by_id(p->c, node);

	return n && !config_node_has_class(n, config_fs_class(fs));
}

/* Whose copy is one too many, once the wish is fulfilled or withdrawn: a dead one, one that is not in sync, that of the fullest node. */
static uint32_t pick_spare(const struct placement *p, const struct config_fs *fs)
{
	size_t good = nr_staying(p, fs, true);
	uint64_t most = 0;
	uint32_t spare = 0;

	if (fs->want || nr_staying(p, fs, false) <= fs->copies || !is_good(p, fs, fs->server) || is_rebuilding(p, fs))
		return 0;
	if (p->may_be_damaged && p->may_be_damaged(p->ctx, fs))
		return 0;
	for (size_t i = 0; i < fs->nr_members; i++) {
		uint32_t id = fs->members[i];
		bool stale = !config_fs_in_sync(fs, id), enough = good + is_dead(p, fs, id) > fs->copies;
		uint64_t cost = (uint64_t)(stale + (stale && !is_up(p, id))) << 40 | (uint64_t)config_rack_mates(p->c, fs, id, 0) << 33 |
				(uint64_t)lacks_class(p, fs, id) << 32 | counts_of(p, id)->copies;

		if (id != fs->server && stays(p, fs, id) && (stale || enough) && cost >= most) {
			spare = id;
			most = cost;
		}
	}
	return spare;
}

/* A shard is repaired from the other slots of its set. */
static bool needs_check(const struct placement *p, const struct config_fs *fs, uint32_t node)
{
	const struct config_node *n = config_node_by_id(p->c, node);

	return !fs->stripe && n && n->use != NODE_GIVEN_UP && !(p->is_empty && p->is_empty(p->ctx, fs, node));
}

/* The copy of NODE may have the only good bytes of a block. */
static bool may_go(const struct placement *p, const struct config_fs *fs, uint32_t node)
{
	for (size_t i = 0; p->is_checked && i < fs->nr_in_sync; i++) {
		uint32_t id = fs->in_sync[i];

		if (id != node && stays(p, fs, id) && is_good(p, fs, id) && p->is_checked(p->ctx, fs, id))
			return true;
	}
	return !p->is_checked || !needs_check(p, fs, node);
}

bool placement_awaits_check(const struct placement *p, const struct config_fs *fs)
{
	const uint32_t node = pick_leaver(p, fs) ?: pick_spare(p, fs);

	return node && stays(p, fs, fs->server) && needs_check(p, fs, node);
}

void placement_count_newcomer(struct placement *p, uint32_t node)
{
	counts_of(p, node)->copies++;
	counts_of(p, node)->making++;
}

struct placement_step placement_next(struct placement *p, const struct config_fs *fs)
{
	uint32_t node;

	if (!fs->copies)
		return (struct placement_step){ PLACEMENT_STAY };
	if ((node = pick_member(p, fs))) {
		placement_count_newcomer(p, node);
		return (struct placement_step){ PLACEMENT_ADD, node };
	}
	if ((node = pick_successor(p, fs))) {
		counts_of(p, node)->served++;
		return (struct placement_step){ PLACEMENT_SERVE, node };
	}
	if ((node = pick_leaver(p, fs) ?: pick_spare(p, fs)) && may_go(p, fs, node)) {
		counts_of(p, node)->copies--;
		return (struct placement_step){ PLACEMENT_DROP, node };
	}
	return (struct placement_step){ PLACEMENT_STAY };
}

uint32_t placement_first_server(const struct placement *p, const uint32_t *among, size_t nr)
{
	uint64_t least = UINT64_MAX;
	uint32_t best = 0;

	for (size_t i = 0; i < (nr ? nr : p->c->nr_nodes); i++) {
		const struct config_node *n = nr ? config_node_by_id(p->c, among[i]) : &p->c->nodes[i];
		uint64_t cost;

		if (!n || n->use != NODE_STORES || n->disk_full || !p->is_up(p->ctx, n) || !site_quorum_allows(n->site_quorum))
			continue;
		cost = (uint64_t)counts_of(p, n->id)->served << 32 | counts_of(p, n->id)->copies;
		if (cost < least) {
			best = n->id;
			least = cost;
		}
	}
	return best;
}
