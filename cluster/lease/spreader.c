/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/lease/spreader.h"

#include <sys/param.h>

#include "cluster/config/config_spread.h"
#include "cluster/lease/data_pool.h"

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
		nr_disks += usages_nr_disks(r->all, &r->c->nodes[i]);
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

static uint32_t find_other_rack(const struct round *r, const struct config_fs *fs, uint32_t from,
				uint64_t bytes)
{
	const unsigned mates = config_rack_mates(r->c, fs, from, 0);
	uint64_t most = 0;
	uint32_t best = 0;

	for (size_t i = 0; i < r->c->nr_nodes; i++) {
		const struct placement_node *counts = &r->placement->nodes[i];
		const struct config_node *n = &r->c->nodes[i];
		const uint64_t room = usages_free(r->all, n->id) / (counts->copies + 1);

		if (room > most && !counts->making && !config_fs_is_member(fs, n->id) &&
		    config_rack_mates(r->c, fs, n->id, from) < mates &&
		    usages_has_room(r->all, n, bytes)) {
			most = room;
			best = n->id;
		}
	}
	return best;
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
		m.to = find_other_rack(r, fs, m.from, u->bytes);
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

static bool plan_retirement(struct round *r, unsigned copies)
{
	for (const struct config_fs *fs = r->c->fs; fs < r->c->fs + r->c->nr_fs; fs++) {
		const struct wire_usage *u = usages_find(r->all, fs->id, fs->server);

		/* The one file is its root directory. */
		if (fs->is_data && fs->copies == copies && u && u->files == 1) {
			*r->order = (struct spreader_order){ CMD_volume_retire,
							     .cmd.retire = { fs->id } };
			return true;
		}
	}
	return false;
}

static bool plan_pool(struct round *r, unsigned copies)
{
	struct cmd_volume_make make = { (uint8_t)copies };
	struct replica_move m;
	DATA_POOL_SCOPE(p);

	if (data_pool_init(&p, r->placement, r->all, copies) < 0)
		return false;
	if (data_pool_plan_rescue(&p, &m))
		return order_move(r, &m, "its node is full");
	if (p.nr_copying >= COPYING_MAX)
		return false;
	if (data_pool_plan_volume(&p, &make.members)) {
		make.expected = (uint32_t)p.nr_volumes;
		*r->order = (struct spreader_order){ CMD_volume_make, .cmd.make = make };
		return true;
	}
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
	for (unsigned copies = 1; copies <= CONFIG_MEMBERS_MAX; copies++) {
		const uint64_t unused_ms = r->now_ms - MAX(s->used_ms[copies], s->since_ms);

		if (!unused_ms && plan_pool(r, copies))
			return true;
		if (unused_ms >= SPREADER_RETIRE_MS && plan_retirement(r, copies))
			return true;
	}
	return false;
}

bool spreader_is_needed(const struct config *c)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].is_data || c->fs[i].spread != SPREAD_OFF)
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
			s->used_ms[c->fs[i].copies] = now_ms;
	r.may_hand_over = now_ms >= s->served_evenly_ms + SPREADER_HANDOVER_MS;
	note_departures(s, c, now_ms);
	if ((s->is_urgent || now_ms >= s->even_ms + SPREADER_STEADY_MS) &&
	    now_ms >= s->left_ms + SPREADER_FREED_MS)
		r.max_bytes = UINT64_MAX;
	if (now_ms >= s->since_ms + SPREADER_WARM_MS && all->nr &&
	    placement_init(&placement, c, NULL, NULL, NULL) == 0 &&
	    (plan_begin(&r) || plan_cancellation(&r) || plan_racks(&r) || plan_pools(s, &r))) {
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
