/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/lease/data_pool.h"

#include <errno.h>
#include <float.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/config/config_spread.h"

enum { SOURCES_MAX = 8 }; /* Only the fullest nodes are tried, to bound the leader's time. */

#define GAIN_MIN 0.01 /* of a node's fill */
#define FREE_LOW 0.15 /* of a node's space; objects leave up to a tenth of it free */

struct pool_node {
	const struct config_node *n;
	double free, bytes;
	unsigned nr_disks; /* 0: it gets no replica */
	unsigned nr_replicas, nr_served;
	unsigned nr_shared; /* volumes in common with the members of the one being planned */
	unsigned hops; /* handovers that would take one volume off it for good */
	bool is_busy; /* a replica comes or goes */
};

static const struct config_fs *next_volume(const struct data_pool *p, const struct config_fs *fs)
{
	for (fs = fs ? fs + 1 : p->c->fs; fs < p->c->fs + p->c->nr_fs; fs++)
		if (p->code ? fs->stripe && fs->storage[STORAGE_CODE] == p->code &&
				      config_fs_class(fs) == POOL_CLASS(p->pool) :
			      fs->is_data && config_fs_pool(fs) == p->pool)
			return fs;
	return NULL;
}

/* The place behind the last is for ids of no node. */
static struct pool_node *node_of(const struct data_pool *p, uint32_t id)
{
	const struct config_node *n = config_node_by_id(p->c, id);

	return &p->nodes[n ? (size_t)(n - p->c->nodes) : p->c->nr_nodes];
}

static double fill_with(const struct data_pool *p, const struct pool_node *h, double weight)
{
	return (h->bytes + h->nr_replicas * p->share + weight) / (h->bytes + h->free + 1);
}

/* ---- survey ---- */

static void count_volume(struct data_pool *p, const struct config_fs *fs)
{
	const struct wire_usage *u = usages_find(p->all, fs->id, fs->server);
	bool is_copying = false;

	node_of(p, fs->want ?: fs->server)->nr_served++;
	for (const uint32_t *id = fs->members; id < fs->members + fs->nr_members; id++) {
		const bool leaves = config_fs_is_leaving(p->c, fs, *id);
		struct pool_node *h = node_of(p, *id);
		const bool comes = u && !config_fs_in_sync(fs, *id) && h->nr_disks &&
				   !h->n->disk_full;

		h->nr_replicas += !leaves;
		h->bytes += u && !leaves ? (double)u->bytes : 0;
		h->is_busy |= leaves || comes;
		is_copying |= comes;
	}
	p->nr_volumes++;
	p->nr_copying += is_copying || (!u && fs->epoch == 1 && node_of(p, fs->server)->nr_disks);
}

/* Beyond the eager ones, nodes are added until half of the pool is free. */
static void limit_nodes(struct data_pool *p)
{
	double surplus = 0;
	size_t nr = 0;

	for (struct pool_node *h = p->nodes; h < p->nodes + p->c->nr_nodes; h++) {
		nr += h->nr_replicas != 0;
		surplus += h->nr_replicas && h->nr_disks ? h->free - h->bytes : 0;
	}
	for (struct pool_node *h = p->nodes; h < p->nodes + p->c->nr_nodes; h++) {
		if (h->nr_replicas || !h->nr_disks)
			continue;
		if (nr++ >= POOL_EAGER_NODES && surplus >= 0)
			h->nr_disks = 0;
		else
			surplus += h->free;
	}
}

static void choose_size(struct data_pool *p)
{
	const size_t left = config_nr_volumes_left(p->c);
	/* One pool leaves some volumes for the others. */
	const size_t kept = MIN(left, p->nr_volumes / 4);
	const struct stripe kind = { .code = p->code, .disk_class = POOL_CLASS(p->pool) };
	size_t nr_disks = 0;
	double space = 0;

	for (struct pool_node *h = p->nodes; h < p->nodes + p->c->nr_nodes; h++) {
		nr_disks += h->nr_disks;
		space += h->nr_disks ? h->free : 0;
	}
	if (p->code ? config_stripe_is_used(p->c, &kind) : config_pool_is_used(p->c, p->pool))
		p->nr_wanted = MIN(nr_disks * howmany(POOL_DISK_REPLICAS, POOL_COPIES(p->pool)),
				   p->nr_volumes + left - kept);
	p->share = space / (double)(MAX(1, MAX(p->nr_wanted, p->nr_volumes)) *
				    (p->code ? 1 : p->nr_members));
}

int data_pool_init(struct data_pool *p, const struct placement *placement, const struct usages *all,
		   unsigned pool, uint32_t code)
{
	*p = (struct data_pool){ placement->c, all, placement, pool, code };
	p->nr_members = code ? CODE_WIDTH(code) :
			       MAX(1, MIN(POOL_COPIES(pool), placement->nr_stores));
	if (config_nr_stores_of_class(p->c, POOL_CLASS(pool)) >= p->nr_members)
		p->disk_class = POOL_CLASS(pool);
	p->nodes = calloc(p->c->nr_nodes + 1, sizeof(*p->nodes));
	if (!p->nodes)
		return -ENOMEM;
	for (struct pool_node *h = p->nodes; h < p->nodes + p->c->nr_nodes; h++) {
		h->n = &p->c->nodes[h - p->nodes];
		h->nr_disks = usages_nr_disks(all, h->n, p->disk_class);
		h->free = (double)usages_free(all, h->n, p->disk_class);
	}
	for (const struct config_fs *fs = NULL; (fs = next_volume(p, fs));)
		count_volume(p, fs);
	limit_nodes(p);
	choose_size(p);
	return 0;
}

void data_pool_release(struct data_pool *p)
{
	free(p->nodes);
}

/* ---- a new volume ---- */

static void count_partners(struct data_pool *p, uint32_t node)
{
	for (const struct config_fs *fs = NULL; (fs = next_volume(p, fs));)
		for (size_t i = 0; i < fs->nr_members && config_fs_is_member(fs, node); i++)
			node_of(p, fs->members[i])->nr_shared++;
}

/* UINT_MAX: N is one of them. */
static unsigned count_rack_mates(const struct data_pool *p, const struct wire_u32s *chosen,
				 const struct config_node *n)
{
	unsigned nr = 0;

	for (size_t i = 0; i < chosen->n; i++) {
		if (chosen->v[i] == n->id)
			return UINT_MAX;
		nr += *n->rack && !strcmp(node_of(p, chosen->v[i])->n->rack, n->rack);
	}
	return nr;
}

/* Known partners weigh less than one replica, so they decide only between equals. */
static struct pool_node *pick_member(const struct data_pool *p, const struct wire_u32s *chosen,
				     bool needs_room)
{
	struct pool_node *best = NULL;
	unsigned fewest_mates = 0;
	double least = 0;

	for (struct pool_node *h = p->nodes; h < p->nodes + p->c->nr_nodes; h++) {
		const double fill = fill_with(p, h, p->share * (1 - 1.0 / (h->nr_shared + 2)));
		const unsigned mates = count_rack_mates(p, chosen, h->n);

		if (!h->nr_disks || h->n->disk_full || mates == UINT_MAX ||
		    (needs_room && !usages_has_room(p->all, h->n, p->disk_class, 0)) ||
		    (p->code && !site_quorum_allows(h->n->site_quorum)))
			continue;
		if (!best || mates < fewest_mates || (mates == fewest_mates && fill < least)) {
			best = h;
			fewest_mates = mates;
			least = fill;
		}
	}
	return best;
}

bool data_pool_plan_volume(struct data_pool *p, struct wire_u32s *ret_members)
{
	const struct pool_node *primary = NULL;
	struct wire_u32s chosen = { 0 };

	if (p->nr_volumes + (p->code ? p->nr_members : 1) > p->nr_wanted)
		return false;
	while (chosen.n < p->nr_members) {
		const struct pool_node *h = pick_member(p, &chosen, true);

		/* A filesystem that crowds its nodes frees as much there as its objects take. */
		if (!h && chosen.n)
			h = pick_member(p, &chosen, false);
		if (!h)
			return false;
		chosen.v[chosen.n++] = h->n->id;
		count_partners(p, h->n->id);
		if (site_quorum_allows(h->n->site_quorum) &&
		    (!primary || h->nr_served < primary->nr_served))
			primary = h;
	}
	if (!primary)
		return false;
	*ret_members = (struct wire_u32s){ .n = 1, .v = { primary->n->id } };
	for (size_t i = 0; i < chosen.n; i++)
		if (chosen.v[i] != primary->n->id)
			ret_members->v[ret_members->n++] = chosen.v[i];
	return true;
}

/* ---- moving a replica ---- */

/* Improves MOVE if a node would stay below the fill LEAST with this replica, and lowers that. */
static void find_target(const struct data_pool *p, const struct config_fs *fs, uint64_t bytes,
			double *least, struct replica_move *move)
{
	const unsigned mates = config_rack_mates(p->c, fs, move->from, 0);
	/* The quarter keeps two nodes that differ by one replica from passing it back and forth. */
	const double weight = ((double)bytes + p->share) * 1.25;

	for (struct pool_node *h = p->nodes; h < p->nodes + p->c->nr_nodes; h++) {
		if (!h->nr_disks || h->is_busy || fill_with(p, h, weight) >= *least ||
		    config_fs_occupies(p->c, fs, h->n->id) ||
		    !usages_has_room(p->all, h->n, p->disk_class, bytes) ||
		    config_rack_mates(p->c, fs, h->n->id, move->from) > mates)
			continue;
		*least = fill_with(p, h, weight);
		move->fs = fs->id;
		move->to = h->n->id;
	}
}

/* The largest replica that helps goes, so that a new node gets data and not just empty volumes. */
static bool relieve(const struct data_pool *p, const struct pool_node *from, uint64_t max_bytes,
		    struct replica_move *ret_move)
{
	struct replica_move move = { .from = from->n->id };
	uint64_t largest = 0;

	for (const struct config_fs *fs = NULL; (fs = next_volume(p, fs));) {
		const struct wire_usage *u;
		double limit = fill_with(p, from, 0) - GAIN_MIN;

		if (!config_fs_is_member(fs, move.from) ||
		    !placement_can_exchange(p->placement, fs))
			continue;
		u = usages_find(p->all, fs->id, fs->server);
		if (!u || (move.fs && u->bytes <= largest))
			continue;
		find_target(p, fs, u->bytes, &limit, &move);
		if (move.fs == fs->id)
			largest = u->bytes;
	}
	if (!move.fs || largest > max_bytes)
		return false;
	*ret_move = move;
	return true;
}

static bool is_fuller(const struct data_pool *p, const struct pool_node *a,
		      const struct pool_node *b)
{
	const double more = fill_with(p, a, 0) - fill_with(p, b, 0);

	return more > 0 || (more >= 0 && a < b);
}

bool data_pool_plan_move(const struct data_pool *p, uint64_t max_bytes,
			 struct replica_move *ret_move)
{
	const struct pool_node *tried = NULL;

	for (int i = 0; i < SOURCES_MAX; i++) {
		const struct pool_node *from = NULL;

		for (struct pool_node *h = p->nodes; h < p->nodes + p->c->nr_nodes; h++) {
			if (h->nr_disks && h->nr_replicas && (!tried || is_fuller(p, tried, h)) &&
			    (!from || is_fuller(p, h, from)))
				from = h;
		}
		if (!from)
			break;
		if (!from->is_busy && relieve(p, from, max_bytes, ret_move))
			return true;
		tried = from;
	}
	return false;
}

bool data_pool_is_urgent(const struct data_pool *p, const struct replica_move *move)
{
	const struct pool_node *from = node_of(p, move->from), *to = node_of(p, move->to);
	const double size = (double)usages_of_disks(p->all, from->n, p->disk_class)->size;

	/* In a pool that is full everywhere, hurried moves would only chase the writers. */
	return !to->nr_replicas || (from->free < size * FREE_LOW && to->free > 2 * from->free);
}

bool data_pool_plan_rescue(const struct data_pool *p, struct replica_move *ret_move)
{
	for (const struct config_fs *fs = NULL; (fs = next_volume(p, fs));) {
		const struct wire_usage *u = usages_find(p->all, fs->id, fs->server);

		for (size_t i = 0; u && fs->nr_members < CONFIG_MEMBERS_MAX && i < fs->nr_members;
		     i++) {
			struct replica_move move = { .from = fs->members[i] };
			const struct pool_node *h = node_of(p, move.from);
			double limit = DBL_MAX;

			if (!h->nr_disks || !h->n->disk_full || config_fs_in_sync(fs, move.from) ||
			    config_fs_is_leaving(p->c, fs, move.from))
				continue;
			find_target(p, fs, u->bytes, &limit, &move);
			if (move.fs) {
				*ret_move = move;
				return true;
			}
		}
	}
	return false;
}

/* ---- primaries ---- */

/* A member that could serve FS, and has that many HOPS. */
static const struct pool_node *find_heir(const struct data_pool *p, const struct config_fs *fs,
					 unsigned hops)
{
	for (size_t i = 0; i < fs->nr_members; i++) {
		const struct pool_node *h = node_of(p, fs->members[i]);

		if (h->hops == hops && h->nr_disks && !h->n->disk_full &&
		    site_quorum_allows(h->n->site_quorum))
			return placement_is_settled(p->placement, fs) ? h : NULL;
	}
	return NULL;
}

/*
 * Finds the first handover of the shortest chain from a node that serves more than MEAN volumes to
 * one that serves fewer. The two may have no volume in common.
 */
static bool plan_chain(struct data_pool *p, unsigned mean, struct replica_move *ret_move)
{
	bool has_grown = true;

	for (struct pool_node *h = p->nodes; h < p->nodes + p->c->nr_nodes; h++) {
		h->hops = h->nr_served < mean ? 0 : UINT_MAX;
	}
	for (unsigned hops = 0; has_grown; hops++) {
		has_grown = false;
		for (const struct config_fs *fs = NULL; (fs = next_volume(p, fs));) {
			struct pool_node *from = node_of(p, fs->server);
			const struct pool_node *to = from->hops == UINT_MAX ?
							     find_heir(p, fs, hops) :
							     NULL;

			if (!to)
				continue;
			if (from->nr_served > mean) {
				*ret_move = (struct replica_move){ fs->id, fs->server, to->n->id };
				return true;
			}
			from->hops = hops + 1;
			has_grown = true;
		}
	}
	return false;
}

bool data_pool_plan_primary(struct data_pool *p, struct replica_move *ret_move)
{
	unsigned nr_nodes = 0, mean;

	for (struct pool_node *h = p->nodes; h < p->nodes + p->c->nr_nodes; h++) {
		nr_nodes += h->nr_disks && h->nr_replicas;
	}
	if (!nr_nodes)
		return false;
	mean = (unsigned)p->nr_volumes / nr_nodes;
	return plan_chain(p, mean, ret_move) || plan_chain(p, mean + 1, ret_move);
}
