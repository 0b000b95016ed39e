/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/data_account.h"

#include <stdlib.h>
#include <sys/param.h>

#include "cluster/config/config_node.h"
#include "cluster/config/config_spread.h"
#include "cluster/config/config_tier.h"
#include "common/array.h"

size_t replicas_ready(const struct config *c, const struct config_fs *fs)
{
	size_t nr = 0;

	for (size_t i = 0; i < fs->nr_in_sync; i++)
		nr += node_is_up(c, fs->in_sync[i]);
	return nr;
}

bool data_must_leave(const struct config *c, const struct config_fs *fs, uint32_t place)
{
	const struct config_fs *volume = config_fs_by_id(c, place);
	struct stripe set;

	if (place_is_stripe(place))
		return config_stripe_load(c, place, &set) && !config_fs_keeps_stripe(c, fs, &set);
	if (place & PLACE_TIER)
		return fs->spread != SPREAD_ON || place != (fs->tier | PLACE_TIER);
	return volume && !config_fs_spreads_to(fs, volume);
}

const char *data_place_noun(uint32_t place)
{
	if (place & PLACE_TIER)
		return "tier";
	return place_is_stripe(place) ? "stripe set" : "data volume";
}

uint32_t data_place_number(uint32_t place)
{
	return place & ~(place_is_stripe(place) ? PLACE_STRIPE : PLACE_TIER);
}

bool data_place_damage_is_final(uint32_t place)
{
	return place & PLACE_TIER || place_is_stripe(place);
}

bool data_place_is_destroyed(const struct config *c, uint32_t place)
{
	const uint32_t tier = place & ~PLACE_TIER;

	if (place & PLACE_TIER)
		return tier <= c->last_tier_id && !config_tier_by_id(c, tier);
	return place_is_stripe(place) ? config_stripe_was_destroyed(c, place) :
					config_fs_was_destroyed(c, place);
}

static void add_sum(struct data_sum *to, struct data_sum sum)
{
	to->bytes += sum.bytes;
	to->leaving += sum.leaving;
	to->garbage += sum.garbage;
}

/* A set that is newer than C had all its slots when it took the bytes. */
static void add_coded(struct data_account *a, const struct config *c, uint32_t place,
		      uint64_t bytes)
{
	struct stripe set;
	const bool is_known = config_stripe_load(c, place, &set);
	const int faults = is_known ? config_stripe_faults(c, &set) : 1;

	a->coded_faults = a->coded ? MIN(a->coded_faults, faults) : faults;
	a->coded += bytes;
	a->short_of_shards += faults < (int)CODE_M(set.code) ? bytes : 0;
	a->unserved += faults < 0 ? bytes : 0;
	a->fewest_replicas = MIN(a->fewest_replicas, (unsigned)(faults + 1));
	a->pools |= 1;
}

static int add_place(struct data_account *a, const struct config *c, const struct config_fs *fs,
		     const struct wire_place_usage *u)
{
	const struct config_fs *volume = config_fs_by_id(c, u->place);
	struct data_sum *total = u->place & PLACE_TIER ? &a->tiers : &a->volumes;
	struct data_place p = { .id = u->place,
				.kind = u->place & PLACE_TIER ? DATA_IN_TIER : DATA_ON_VOLUME,
				.sum = { .bytes = u->bytes, .garbage = u->garbage } };

	if (place_is_stripe(p.id))
		p.kind = DATA_CODED;
	if (data_place_is_destroyed(c, p.id)) {
		p.kind = DATA_DESTROYED;
		a->missing += u->bytes;
		total->garbage += u->garbage;
	} else {
		p.sum.leaving = data_must_leave(c, fs, p.id) ? u->bytes : 0;
		add_sum(total, p.sum);
	}
	if (p.kind == DATA_CODED && u->bytes)
		add_coded(a, c, p.id, u->bytes);
	if (p.kind == DATA_ON_VOLUME && u->bytes) {
		/* A volume that is newer than C has at least the replica that took the bytes. */
		p.copies = volume ? volume->copies : fs->copies;
		p.replicas = volume ? (unsigned)replicas_ready(c, volume) : 1;
		a->fewest_replicas = MIN(a->fewest_replicas, p.replicas);
		a->unserved += volume && !node_is_up(c, volume->server) ? u->bytes : 0;
		a->pools |= UINT64_C(1) << config_fs_pool(volume ?: fs);
	}
	return ARRAY_ADD(a->places, a->nr_places, p);
}

int data_account_fill(struct data_account *a, const struct config *c, const struct config_fs *fs,
		      struct wire_blob usages)
{
	struct wire_reader reader = wire_reader_of(&usages);
	struct wire_place_usage u;
	int r = 0;

	data_account_release(a);
	a->own_replicas = a->fewest_replicas = (unsigned)replicas_ready(c, fs);
	while (!r && reader.p != reader.end) {
		r = wire_get_place_usage(&reader, &u);
		if (!r && u.place == PLACE_MISSING)
			a->missing += u.bytes;
		else if (!r)
			r = add_place(a, c, fs, &u);
	}
	return r;
}

void data_account_release(struct data_account *a)
{
	free(a->places);
	*a = (struct data_account){ 0 };
}

struct data_sum data_account_at(const struct data_account *a, uint32_t place)
{
	for (size_t i = 0; i < a->nr_places; i++)
		if (a->places[i].id == place)
			return a->places[i].sum;
	return (struct data_sum){ 0 };
}

static uint64_t count_below(const struct data_account *a, unsigned replicas, unsigned copies)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < a->nr_places; i++) {
		const struct data_place *p = &a->places[i];

		if (p->kind == DATA_ON_VOLUME && p->replicas < replicas && p->copies < copies)
			bytes += p->sum.bytes;
	}
	return bytes;
}

uint64_t data_account_below(const struct data_account *a, unsigned due)
{
	return count_below(a, due, UINT_MAX);
}

uint64_t data_account_set_below(const struct data_account *a, unsigned due)
{
	return count_below(a, UINT_MAX, due);
}

uint64_t data_account_on_node(const struct data_account *a, const struct config *c, uint32_t node)
{
	uint64_t bytes = 0;

	for (const struct config_fs *volume = c->fs; volume < c->fs + c->nr_fs; volume++)
		if (volume->is_data && config_fs_is_member(volume, node))
			bytes += data_account_at(a, config_volume_place(volume)).bytes;
	return bytes;
}
