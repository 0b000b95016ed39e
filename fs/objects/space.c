/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/space.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/by_id.h"
#include "common/cleanup.h"
#include "fs/quota/room.h"

enum {
	CANDIDATES_MAX = 64,
	STRIPE_CANDIDATES_MAX = 16,
	UNKNOWN_ASK_MS = 1000,
	REPLICA_ASK_MS = 60000, /* a replica can move to another disk of its node */
	FILL_ROUNDS = 24,
};

uint64_t space_reserve(uint64_t total)
{
	return MIN(total / 10, (uint64_t)64 << 30);
}

/* When the volumes are full, each own disk has only its reserve left, whatever it has now. */
uint64_t space_with_own(uint64_t volumes_free, const struct room_left *own, bool is_root)
{
	const uint64_t now = is_root ? own->free : own->users;
	const uint64_t here = space_reserve(own->total) -
			      (is_root ? 0 : room_root_part(own->total));
	const uint64_t there = space_reserve(own->fullest_total ?: own->total);

	return MAX(now, volumes_free + MIN(now, MIN(here, there)));
}

static double cost_of_code(uint32_t code)
{
	return (double)CODE_WIDTH(code) / CODE_K(code);
}

double space_cost_of_replicas(const struct config *c, const struct config_fs *fs)
{
	return (double)MAX(1, MIN(fs->copies, config_nr_stores(c)));
}

double space_cost(const struct config *c, const struct config_fs *fs)
{
	const uint32_t code = config_fs_code(c, fs);

	return code ? cost_of_code(code) : space_cost_of_replicas(c, fs);
}

/* The data volume, or any slot of the stripe set. NULL for a tier. */
static const struct config_fs *volume_at(const struct config *c, uint32_t place)
{
	for (size_t i = 0; place_is_stripe(place) && i < c->nr_fs; i++)
		if (c->fs[i].stripe == place)
			return &c->fs[i];
	return config_fs_by_id(c, place);
}

double space_cost_at(const struct config *c, uint32_t place)
{
	const struct config_fs *volume = volume_at(c, place);

	if (!volume)
		return 0;
	return volume->stripe ? cost_of_code(volume->storage[STORAGE_CODE]) :
				space_cost_of_replicas(c, volume);
}

bool space_move_frees(const struct config *c, const struct config_fs *fs, uint32_t place,
		      double cost)
{
	const enum disk_class wanted = config_fs_data_class(fs);

	return space_cost_at(c, place) >= cost &&
	       (!wanted || config_fs_class(volume_at(c, place)) == wanted);
}

void volume_space_release(struct volume_space *s)
{
	for (size_t i = 0; i < s->nr_nodes; i++) {
		free(s->nodes[i].disks);
		free(s->nodes[i].replicas);
	}
	free(s->nodes);
	free(s->volumes);
}

/* ---- what is known ---- */

struct space_node *space_node_of(struct volume_space *s, uint32_t node)
{
	return BY_ID_ADD(s->nodes, s->nr_nodes, node);
}

bool space_node_is_usable(const struct volume_space *s, const struct config *c, uint32_t node,
			  uint64_t now_ms)
{
	const struct space_node *known = BY_ID_FIND(s->nodes, s->nr_nodes, node);
	const struct config_node *n = config_node_by_id(c, node);

	return n && n->state == NODE_UP && (!known || now_ms >= known->paused_until_ms);
}

static struct space_disk *disk_of(const struct volume_space *s, uint32_t volume, uint32_t node)
{
	const struct space_node *n = BY_ID_FIND(s->nodes, s->nr_nodes, node);
	const struct space_replica *r = n ? BY_ID_FIND(n->replicas, n->nr_replicas, volume) : NULL;

	return r && r->is_known ? BY_ID_FIND(n->disks, n->nr_disks, r->disk) : NULL;
}

static uint64_t usable_bytes(const struct space_disk *d)
{
	return d->free - MIN(d->free, space_reserve(d->total));
}

bool space_take_question(struct volume_space *s, uint32_t volume, uint32_t node, uint64_t age_ms,
			 uint64_t now_ms)
{
	struct space_node *n = space_node_of(s, node);
	struct space_replica *r = n ? BY_ID_ADD(n->replicas, n->nr_replicas, volume) : NULL;
	struct space_disk *d = disk_of(s, volume, node);

	if (!r)
		return false;
	if (d ? now_ms < d->asked_ms + age_ms && now_ms < r->asked_ms + REPLICA_ASK_MS :
		r->asked_ms && now_ms < r->asked_ms + UNKNOWN_ASK_MS)
		return false;
	r->asked_ms = now_ms;
	if (d)
		d->asked_ms = now_ms;
	return true;
}

void space_note_disk(struct volume_space *s, uint32_t volume, uint32_t node, uint32_t disk,
		     uint64_t total, uint64_t free_bytes)
{
	struct space_node *n = space_node_of(s, node);
	struct space_replica *r = n ? BY_ID_ADD(n->replicas, n->nr_replicas, volume) : NULL;
	struct space_disk *d = r ? BY_ID_ADD(n->disks, n->nr_disks, disk) : NULL;

	if (!d)
		return;
	r->disk = disk;
	r->is_known = true;
	d->total = total;
	d->free = free_bytes;
	d->asked_ms = MAX(d->asked_ms, r->asked_ms);
}

void space_note_put(struct volume_space *s, const struct config_fs *volume, uint32_t size)
{
	for (size_t i = 0; i < volume->nr_members; i++) {
		struct space_disk *d = disk_of(s, volume->id, volume->members[i]);

		if (d)
			d->free -= MIN(d->free, size);
	}
}

void space_pause_volume(struct volume_space *s, uint32_t volume, uint64_t until_ms)
{
	struct space_volume *v = BY_ID_ADD(s->volumes, s->nr_volumes, volume);

	if (v)
		v->paused_until_ms = until_ms;
}

/* ---- choices ---- */

/* From 0 up to 1. It keeps writers with the same knowledge from making the same choices. */
static double next_random(struct volume_space *s)
{
	s->random = s->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
	return (double)(s->random >> 32) / 4294967296.0;
}

static uint32_t load_of(const struct volume_space *s, uint32_t node)
{
	const struct space_node *n = BY_ID_FIND(s->nodes, s->nr_nodes, node);

	return n ? n->load : 0;
}

/* Data never goes from several disks to a single one. */
static bool is_protected(const struct config_fs *volume, const struct config_fs *fs)
{
	const bool stays_on_node = fs->nr_members == 1 && fs->members[0] == volume->server;

	return space_is_volume_of(volume, fs) && volume->server &&
	       volume->nr_in_sync >= MIN(fs->copies, stays_on_node ? 1 : 2);
}

/* Writers use the volumes with the most of these first. */
static size_t ready_copies(const struct config_fs *volume)
{
	return MIN(volume->nr_in_sync, volume->copies);
}

/* Low for idle nodes and empty disks; 0 if the volume cannot take the object. */
static double cost_of(const struct volume_space *s, const struct config *c,
		      const struct config_fs *volume, const struct space_wish *wish,
		      uint64_t now_ms)
{
	const struct space_volume *known = BY_ID_FIND(s->volumes, s->nr_volumes, volume->id);
	bool any_fits = false;
	double cost = 0;

	if (!is_protected(volume, wish->fs) || (known && now_ms < known->paused_until_ms))
		return 0;
	for (size_t i = 0; i < volume->nr_in_sync; i++) {
		const uint32_t node = volume->in_sync[i];
		const struct space_disk *d = disk_of(s, volume->id, node);
		const uint64_t usable = d ? usable_bytes(d) : wish->size;
		const double weight = node == volume->server ? (double)volume->nr_in_sync : 1;

		if (!space_node_is_usable(s, c, node, now_ms))
			return 0;
		if (d && usable < wish->size &&
		    (!(wish->may_use_reserve ||
		       (wish->frees_own && config_fs_in_sync(wish->fs, node))) ||
		     d->free < wish->size + ROOM_LOW))
			return 0;
		any_fits |= usable >= wish->size || wish->may_use_reserve;
		cost += (volume->server == wish->primary ? 5 : 8 + weight * load_of(s, node)) /
			(double)MAX(usable, wish->size);
	}
	return any_fits ? cost : 0;
}

uint32_t space_choose_volume(struct volume_space *s, const struct config *c,
			     const struct space_wish *wish, uint64_t now_ms)
{
	const size_t first = (size_t)(next_random(s) * (double)c->nr_fs);
	size_t best_copies = 0;
	double best_cost = 0;
	uint32_t best = 0;

	for (size_t i = 0, nr = 0; i < c->nr_fs; i++) {
		const struct config_fs *volume = &c->fs[(first + i) % c->nr_fs];
		const size_t copies = ready_copies(volume);
		const bool is_candidate = nr < CANDIDATES_MAX || volume->server == wish->primary;
		const double cost = is_candidate ? cost_of(s, c, volume, wish, now_ms) *
							   (4 + next_random(s)) :
						   0;

		if (cost <= 0)
			continue;
		nr++;
		if (copies > best_copies || (copies == best_copies && cost < best_cost)) {
			best = volume->id;
			best_copies = copies;
			best_cost = cost;
		}
	}
	return best;
}

/* What is known of the object that a stripe set is chosen for. */
struct coding {
	uint32_t size;
	bool frees; /* It takes no more space afterwards. */
	const struct config_fs *source; /* of volume_at(); NULL: it could lie on any node */
};

/*
 * A shard may use the reserve if the object's old form goes from the same node. The others get a
 * part of it, or disks that are all full could never begin.
 */
static uint64_t kept_from_shard(const struct config *c, const struct coding *o, uint32_t node,
				const struct space_disk *d)
{
	if (!o->frees)
		return MAX(ROOM_LOW, space_reserve(d->total));
	if (!o->source || config_fs_occupies(c, o->source, node))
		return ROOM_LOW;
	return MAX(ROOM_LOW, space_reserve(d->total) / 4 * 3);
}

/* As cost_of(). */
static double cost_of_stripe(const struct volume_space *s, const struct config *c,
			     const struct stripe *set, const struct coding *o, uint64_t now_ms)
{
	const struct space_volume *known = BY_ID_FIND(s->volumes, s->nr_volumes, set->id);
	const uint32_t len = howmany(o->size, set->k);
	double cost = 0;

	if (config_stripe_faults(c, set) < (int)CODE_M(set->code) ||
	    (known && now_ms < known->paused_until_ms))
		return 0;
	for (unsigned i = 0; i < set->width; i++) {
		const struct config_fs *volume = set->slots[i];
		const struct space_disk *d = disk_of(s, volume->id, volume->server);

		if (!d || d->free < len + kept_from_shard(c, o, volume->server, d) ||
		    !space_node_is_usable(s, c, volume->server, now_ms))
			return 0;
		cost += (8 + load_of(s, volume->server)) / (double)MAX(usable_bytes(d), len);
	}
	return cost;
}

/* True: VOLUME is the first slot of a set that takes the objects of FS. */
static bool load_stripe_of(const struct config *c, const struct config_fs *fs, uint32_t code,
			   const struct config_fs *volume, struct stripe *ret_set)
{
	return !volume->slot && volume->storage[STORAGE_CODE] == code &&
	       config_fs_class(volume) == config_fs_data_class(fs) &&
	       config_stripe_load(c, volume->stripe, ret_set);
}

uint32_t space_choose_stripe(struct volume_space *s, const struct config *c,
			     const struct stripe_wish *wish, uint64_t now_ms)
{
	const struct config_fs *fs = wish->fs;
	const struct coding o = {
		wish->size,
		wish->from ? space_move_frees(c, fs, wish->from, space_cost(c, fs)) :
			     space_cost(c, fs) <= space_cost_of_replicas(c, fs),
		volume_at(c, wish->from),
	};
	const size_t first = (size_t)(next_random(s) * (double)c->nr_fs);
	const uint32_t code = config_fs_code(c, fs);
	double best_cost = 0;
	uint32_t best = 0;

	for (size_t i = 0, nr = 0; i < c->nr_fs && nr < STRIPE_CANDIDATES_MAX; i++) {
		const struct config_fs *volume = &c->fs[(first + i) % c->nr_fs];
		struct stripe set;
		double cost;

		if (!load_stripe_of(c, fs, code, volume, &set))
			continue;
		cost = cost_of_stripe(s, c, &set, &o, now_ms) * (4 + next_random(s));
		if (cost > 0 && (!nr++ || cost < best_cost)) {
			best = set.id;
			best_cost = cost;
		}
	}
	return best;
}

int space_choose_replica(struct volume_space *s, const struct config *c,
			 const struct config_fs *volume, uint32_t self, uint32_t tried,
			 uint64_t now_ms)
{
	enum { BEHIND = 1 << 16, SILENT = 1 << 20 };
	double best_cost = 0;
	int best = -1;

	for (size_t i = 0; i < volume->nr_members; i++) {
		const uint32_t node = volume->members[i];
		double cost = node == self ? 0 : 1 + load_of(s, node) + next_random(s);

		cost += config_fs_in_sync(volume, node) ? 0 : BEHIND;
		cost += space_node_is_usable(s, c, node, now_ms) ? 0 : SILENT;
		if (!(tried >> i & 1) && (best < 0 || cost < best_cost)) {
			best = (int)i;
			best_cost = cost;
		}
	}
	return best;
}

/* ---- capacity ---- */

#define EACH_DISK(s, d) \
	for (size_t node_ = 0; node_ < (s)->nr_nodes; node_++) \
		for (size_t disk_ = 0; disk_ < (s)->nodes[node_].nr_disks && \
				       ((d) = &(s)->nodes[node_].disks[disk_]); \
		     disk_++)

struct filling {
	struct space_disk *disks[MAX((int)CONFIG_MEMBERS_MAX, (int)CODE_WIDTH_MAX)];
	size_t nr_disks;
};

static bool is_open(const struct filling *f)
{
	for (size_t i = 0; i < f->nr_disks; i++)
		if (f->disks[i]->left < ROOM_META)
			return false;
	return f->nr_disks;
}

/* Each disk offers equal shares to its volumes, and each volume takes the smallest offer. */
static uint64_t fill_once(struct volume_space *s, struct filling *volumes, size_t nr)
{
	struct space_disk *d;
	uint64_t sum = 0;

	EACH_DISK(s, d)
	{
		d->nr_users = 0;
	}
	for (struct filling *f = volumes; f < volumes + nr; f++) {
		if (!is_open(f))
			f->nr_disks = 0;
		for (size_t i = 0; i < f->nr_disks; i++)
			f->disks[i]->share = f->disks[i]->left / ++f->disks[i]->nr_users;
	}
	for (const struct filling *f = volumes; f < volumes + nr; f++) {
		uint64_t taken = f->nr_disks ? UINT64_MAX : 0;

		for (size_t i = 0; i < f->nr_disks; i++)
			taken = MIN(taken, f->disks[i]->share);
		for (size_t i = 0; i < f->nr_disks; i++)
			f->disks[i]->left -= taken;
		sum += taken;
	}
	return sum;
}

static uint64_t fill(struct volume_space *s, struct filling *volumes, size_t nr)
{
	uint64_t sum = 0;

	for (int round = 0; round < FILL_ROUNDS; round++)
		sum += fill_once(s, volumes, nr);
	return sum;
}

/* Returns the bytes of objects that the sets take. One that lacks a slot takes none. */
static uint64_t fill_stripes(struct volume_space *s, const struct config *c,
			     const struct config_fs *fs, uint32_t code)
{
	_cleanup_free_ struct filling *sets = calloc(c->nr_fs, sizeof(*sets));
	size_t nr = 0;

	for (size_t i = 0; sets && i < c->nr_fs; i++) {
		struct filling f = { 0 };
		struct stripe set;

		if (!load_stripe_of(c, fs, code, &c->fs[i], &set) ||
		    config_stripe_faults(c, &set) < (int)CODE_M(code))
			continue;
		for (unsigned k = 0; k < set.width; k++) {
			f.disks[f.nr_disks] = disk_of(s, set.slots[k]->id, set.slots[k]->server);
			f.nr_disks += f.disks[f.nr_disks] != NULL;
		}
		if (f.nr_disks == set.width)
			sets[nr++] = f;
	}
	return nr ? fill(s, sets, nr) * CODE_K(code) : 0;
}

/* A replica that has just come is not asked yet, but a node with one disk leaves no choice. */
static struct space_disk *likely_disk_of(const struct volume_space *s, uint32_t volume,
					 uint32_t node)
{
	const struct space_node *n = BY_ID_FIND(s->nodes, s->nr_nodes, node);

	return disk_of(s, volume, node) ?: n && n->nr_disks == 1 ? n->disks : NULL;
}

/* While a replica moves, its volume has one member more than it will fill. */
static bool is_replaced(const struct config *c, const struct config_fs *volume, uint32_t node)
{
	return volume->nr_members > volume->copies && config_fs_is_leaving(c, volume, node);
}

/*
 * In the order of the writers, which can fill a disk that the degraded volumes need as well. They
 * may leave less to those than fill() does, so a byte there counts with as many replicas as the
 * first.
 */
static uint64_t fill_volumes(struct volume_space *s, const struct config *c,
			     const struct config_fs *fs, const struct filling *volumes)
{
	_cleanup_free_ struct filling *turn = calloc(c->nr_fs, sizeof(*turn));
	uint64_t sum = 0;
	size_t most = 0;

	for (size_t copies = fs->copies; turn && copies; copies--) {
		size_t nr = 0;

		for (size_t i = 0; i < c->nr_fs; i++)
			if (volumes[i].nr_disks && ready_copies(&c->fs[i]) == copies)
				turn[nr++] = volumes[i];
		if (!nr)
			continue;
		most = MAX(most, copies);
		sum += fill(s, turn, nr) * copies / most;
	}
	return sum;
}

void space_capacity(struct volume_space *s, const struct config *c, const struct config_fs *fs,
		    uint32_t code, uint64_t *ret_total, uint64_t *ret_free)
{
	_cleanup_free_ struct filling *volumes = calloc(c->nr_fs, sizeof(*volumes));
	uint64_t used = 0, coded = 0;
	bool has_open = false;
	size_t replicas = 1; /* A small cluster has fewer than are set. */
	struct space_disk *d;

	EACH_DISK(s, d)
	{
		d->nr_users = 0;
		d->left = usable_bytes(d);
	}
	for (size_t i = 0; volumes && i < c->nr_fs; i++) {
		const struct config_fs *volume = &c->fs[i];
		struct filling *f = &volumes[i];
		size_t nr_leaving = 0;

		for (size_t k = 0; space_is_volume_of(volume, fs) && k < volume->nr_members; k++) {
			d = likely_disk_of(s, volume->id, volume->members[k]);
			nr_leaving += is_replaced(c, volume, volume->members[k]);
			if (!d || is_replaced(c, volume, volume->members[k]))
				continue;
			f->disks[f->nr_disks++] = d;
			used += d->nr_users++ ? 0 : d->total - MIN(d->total, d->free);
		}
		replicas = MAX(replicas, MIN(f->nr_disks, fs->copies));
		if (!is_protected(volume, fs) || f->nr_disks + nr_leaving < volume->nr_in_sync)
			f->nr_disks = 0;
		has_open |= is_open(f);
	}
	/* Each new object first goes to a data volume. */
	if (code && has_open)
		coded = fill_stripes(s, c, fs, code);
	*ret_free = coded + (volumes ? fill_volumes(s, c, fs, volumes) : 0);
	*ret_total = *ret_free +
		     (code ? (uint64_t)((double)used / cost_of_code(code)) : used / replicas);
}
