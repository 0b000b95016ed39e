/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/lease/spreader.h"

#include <sys/param.h>

#include "cluster/config/config_spread.h"
#include "cluster/lease/class_plan.h"
#include "cluster/lease/data_pool.h"
#include "cluster/lease/shard_plan.h"

enum { GAP_MS = 5000, COPYING_MAX = 16, RACK_TRIES_MAX = 32 };

struct round {
	const struct config *c;
	const struct usages *all;
	const struct placement *placement;
	uint64_t now_ms;
	uint64_t max_bytes; /* of a replica that may move now */
	bool may_hand_over;
	bool is_uneven, is_urgent, is_served_unevenly;
	struct spreader_order *order;
};

static bool order_move(struct round *r, const struct replica_move *m, const char *reason)
{
	*r->order = (struct spreader_order){ CMD_fs_place, .cmd.place = { m->fs, m->to, m->from },
					     reason };
	return true;
}

static bool plan_begin(struct round *r)
{
	size_t nr_disks = 0;

	for (size_t i = 0; i < r->c->nr_nodes; i++)
		nr_disks += usages_nr_disks(r->all, &r->c->nodes[i], CLASS_ANY);
	for (const struct config_fs *fs = r->c->fs; fs < r->c->fs + r->c->nr_fs; fs++) {
		if (config_fs_awaits_spread(fs) &&
		    nr_disks > MIN(fs->copies, r->placement->nr_stores)) {
			*r->order = (struct spreader_order){ CMD_fs_begin_spread,
							     .cmd.begin = { fs->id } };
			return true;
		}
	}
	return false;
}

static bool plan_classes(struct round *r)
{
	*r->order = (struct spreader_order){ CMD_fs_choose_class };
	if (class_plan_choice(r->placement, r->all, &r->order->cmd.choose))
		return true;
	*r->order = (struct spreader_order){ CMD_fs_place,
					     .reason = "that node has a disk of its class" };
	return class_plan_move(r->placement, r->all, &r->order->cmd.place);
}

/* ---- racks ---- */

/* The member with the most others in its rack, and rather not the primary; 0: all are alone. */
static uint32_t most_crowded(const struct config *c, const struct config_fs *fs)
{
	uint32_t crowded = 0;
	unsigned most = 1;

	for (const uint32_t *id = fs->members; id < fs->members + fs->nr_members; id++) {
		unsigned rank = 2 * config_rack_mates(c, fs, *id, 0) + (*id != fs->server);

		if (rank > most) {
			most = rank;
			crowded = *id;
		}
	}
	return crowded;
}

/* With too few racks every search fails, so each second tries some other filesystems. */
static bool plan_racks(struct round *r)
{
	const uint64_t first = r->now_ms / 1000 * RACK_TRIES_MAX;
	unsigned nr_tried = 0;

	for (size_t i = 0; i < r->c->nr_fs; i++) {
		const struct config_fs *fs = &r->c->fs[(first + i) % r->c->nr_fs];
		const struct wire_usage *u = usages_find(r->all, fs->id, fs->server);
		struct replica_move m = { fs->id, most_crowded(r->c, fs) };

		r->is_uneven |= fs->nr_leaving != 0;
		if (!m.from || !u || fs->chosen || !placement_can_exchange(r->placement, fs))
			continue;
		if (nr_tried++ == RACK_TRIES_MAX) {
			r->is_uneven = true;
			break;
		}
		m.to = usages_find_target(r->all, r->placement, fs, m.from, u->bytes,
					  config_rack_mates(r->c, fs, m.from, 0) - 1);
		r->is_uneven |= m.to != 0;
		if (m.to && u->bytes <= r->max_bytes)
			return order_move(r, &m, "another replica is in the same rack");
	}
	return false;
}

/* ---- pools ---- */

/* A wish for a primary that has died would keep its replica for ever. */
static bool plan_cancellation(struct round *r)
{
	for (const struct config_fs *fs = r->c->fs; fs < r->c->fs + r->c->nr_fs; fs++) {
		if (fs->is_data && fs->want && !config_fs_in_sync(fs, fs->want)) {
			*r->order = (struct spreader_order){ CMD_fs_want,
							     .cmd.want = { fs->id, fs->epoch } };
			return true;
		}
	}
	return false;
}

static bool plan_retirement(struct round *r, unsigned pool)
{
	for (const struct config_fs *fs = r->c->fs; fs < r->c->fs + r->c->nr_fs; fs++) {
		const struct wire_usage *u = usages_find(r->all, fs->id, fs->server);

		/* The one file is its root directory. */
		if (fs->is_data && config_fs_pool(fs) == pool && u && u->files == 1) {
			*r->order = (struct spreader_order){ CMD_volume_retire,
							     .cmd.retire = { fs->id } };
			return true;
		}
	}
	return false;
}

static bool order_volume(struct round *r, const struct data_pool *p, const struct wire_u32s *nodes)
{
	const uint32_t expected = (uint32_t)p->nr_volumes;

	if (p->code)
		*r->order = (struct spreader_order){
			CMD_stripe_make, .cmd.make_stripe = { p->code, (uint8_t)POOL_CLASS(p->pool),
							      expected, *nodes }
		};
	else
		*r->order = (struct spreader_order){
			CMD_volume_make, .cmd.make = { (uint8_t)p->pool, expected, *nodes }
		};
	return true;
}

static bool plan_pool(struct round *r, unsigned pool, uint32_t code)
{
	struct wire_u32s nodes;
	struct replica_move m;
	DATA_POOL_SCOPE(p);

	if (data_pool_init(&p, r->placement, r->all, pool, code) < 0)
		return false;
	if (data_pool_plan_rescue(&p, &m))
		return order_move(r, &m, "its node is full");
	if (p.nr_copying >= COPYING_MAX)
		return false;
	if (data_pool_plan_volume(&p, &nodes))
		return order_volume(r, &p, &nodes);
	if (data_pool_plan_move(&p, UINT64_MAX, &m)) {
		r->is_uneven = true;
		r->is_urgent |= data_pool_is_urgent(&p, &m);
		if (data_pool_plan_move(&p, r->max_bytes, &m))
			return order_move(r, &m, "that node has more room");
	}
	if (!data_pool_plan_primary(&p, &m))
		return false;
	r->is_served_unevenly = true;
	if (!r->may_hand_over)
		return false;
	*r->order = (struct spreader_order){
		CMD_fs_want, .cmd.want = { m.fs, config_fs_by_id(r->c, m.fs)->epoch, m.to }
	};
	return true;
}

static bool plan_pools(const struct spreader *s, struct round *r)
{
	for (unsigned pool = 1; pool < NR_POOLS; pool++) {
		const uint64_t unused_ms = r->now_ms - MAX(s->used_ms[pool], s->since_ms);

		if (!unused_ms && plan_pool(r, pool, CODE_OFF))
			return true;
		if (unused_ms >= SPREADER_RETIRE_MS && plan_retirement(r, pool))
			return true;
	}
	return false;
}

/* ---- stripe sets ---- */

/* Does FS have a code, and no earlier filesystem the same one on the same class? */
static bool is_first_with_code(const struct config *c, const struct config_fs *fs)
{
	const uint32_t code = config_fs_code(c, fs);

	for (const struct config_fs *other = c->fs; code && other < fs; other++)
		if (config_fs_code(c, other) == code &&
		    config_fs_data_class(other) == config_fs_data_class(fs))
			return false;
	return code;
}

/* With code=auto, a set keeps its objects when new ones get another code. */
static bool is_former_code(const struct config *c, const struct stripe *set)
{
	bool is_kept = false;

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		if (fs->stripe && fs->stripe < set->id && fs->storage[STORAGE_CODE] == set->code &&
		    config_fs_class(fs) == set->disk_class)
			return false; /* An earlier set stands for the pool. */
		is_kept |= config_fs_keeps_stripe(c, fs, set);
	}
	return is_kept && !config_stripe_is_used(c, set);
}

/* An empty set goes only when every primary has heard that it is unused, and has reported since. */
static bool plan_stripes(const struct spreader *s, struct round *r)
{
	const bool may_retire = r->now_ms >= MAX(s->codes_ms, s->since_ms) + SPREADER_RETIRE_MS;

	for (struct stripe set = { 0 }; config_stripe_next(r->c, &set);) {
		*r->order = (struct spreader_order){ CMD_stripe_retire,
						     .cmd.retire_stripe = { set.id } };
		if (may_retire && shard_plan_is_empty(r->c, r->all, &set) &&
		    !config_stripe_is_used(r->c, &set))
			return true;
		*r->order = (struct spreader_order){
			CMD_fs_place, .reason = "another slot of its stripe set is on the same node"
		};
		if (shard_plan_separation(r->placement, r->all, &set, &r->order->cmd.place))
			return true;
	}
	for (const struct config_fs *fs = r->c->fs; fs < r->c->fs + r->c->nr_fs; fs++)
		if (is_first_with_code(r->c, fs) &&
		    plan_pool(r, POOL_OF(1, config_fs_data_class(fs)), config_fs_code(r->c, fs)))
			return true;
	for (struct stripe set = { 0 }; config_stripe_next(r->c, &set);)
		if (is_former_code(r->c, &set) &&
		    plan_pool(r, POOL_OF(1, set.disk_class), set.code))
			return true;
	return false;
}

static void note_codes(struct spreader *s, const struct config *c, uint64_t now_ms)
{
	uint64_t sum = 0;

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (config_fs_code(c, fs))
			sum = sum * 8191 + config_fs_code(c, fs) * NR_CLASSES +
			      config_fs_data_class(fs);
	if (sum != s->codes_sum)
		s->codes_ms = now_ms;
	s->codes_sum = sum;
}

/* ---- all ---- */

bool spreader_is_needed(const struct config *c)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].is_data || c->fs[i].spread != SPREAD_OFF || config_fs_class(&c->fs[i]))
			return true;
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (*c->nodes[i].rack)
			return true;
	return false;
}

static void note_departures(struct spreader *s, const struct config *c, uint64_t now_ms)
{
	size_t nr = 0;

	for (size_t i = 0; i < c->nr_fs; i++)
		nr += c->fs[i].nr_leaving;
	if (nr < s->nr_leaving)
		s->left_ms = now_ms;
	s->nr_leaving = nr;
}

bool spreader_step(struct spreader *s, const struct config *c, const struct usages *all,
		   uint64_t now_ms, struct spreader_order *ret_order)
{
	PLACEMENT_SCOPE(placement);
	struct round r = { c, all, &placement, now_ms, SPREADER_CHEAP_BYTES, .order = ret_order };

	if (!s->last_ms || now_ms > s->last_ms + GAP_MS)
		s->since_ms = s->even_ms = s->served_evenly_ms = now_ms;
	s->last_ms = now_ms;
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].spread == SPREAD_ON)
			s->used_ms[config_fs_pool(&c->fs[i])] = now_ms;
	r.may_hand_over = now_ms >= s->served_evenly_ms + SPREADER_HANDOVER_MS;
	note_departures(s, c, now_ms);
	note_codes(s, c, now_ms);
	if ((s->is_urgent || now_ms >= s->even_ms + SPREADER_STEADY_MS) &&
	    now_ms >= s->left_ms + SPREADER_FREED_MS)
		r.max_bytes = UINT64_MAX;
	if (now_ms >= s->since_ms + SPREADER_WARM_MS && all->nr &&
	    placement_init(&placement, c, NULL, NULL, NULL) == 0 &&
	    (plan_begin(&r) || plan_cancellation(&r) || plan_classes(&r) || plan_racks(&r) ||
	     plan_pools(s, &r) || plan_stripes(s, &r))) {
		s->is_urgent |= r.is_urgent;
		return true;
	}
	if (!r.is_served_unevenly)
		s->served_evenly_ms = now_ms;
	if (!r.is_uneven)
		s->even_ms = now_ms;
	s->is_urgent = r.is_uneven && (s->is_urgent || r.is_urgent);
	return false;
}
