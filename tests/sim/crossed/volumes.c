/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The tally of the data volumes: which nodes have a good copy of each object. When an object has
 * none, or fewer than K shards, the blocks whose pieces it holds may give EIO.
 */
#include "tests/sim/crossed/stage.h"
#include "tests/sim/oracle/objects.h"

static void keep_only(struct stage *s, struct known_object *o, unsigned nodes)
{
	o->holders &= nodes;
	if ((unsigned)__builtin_popcount(o->holders) >= (CODE_K(o->code) ?: 1) ||
	    !o->is_acknowledged)
		return;
	s->tally->has_lost_last_copy = true;
	for (size_t at = 0; at + PIECE_BYTES <= o->size; at += PIECE_BYTES)
		tally_lose_object_piece(s->tally, o->bytes + at);
}

static void follow_volume(struct stage *s, const struct config_fs *fs)
{
	const unsigned in_sync = tally_set_of(fs->in_sync, fs->nr_in_sync),
		       members = tally_set_of(fs->members, fs->nr_members);
	struct volume_tally *v = &s->volumes[replica_index(fs->id)];

	v->first_members = v->first_members ?: members;
	s->was_all_suspect |= !(in_sync & ~s->suspect);
	if (in_sync == v->in_sync && members == v->members)
		return;
	for (struct known_object *o = objects_first(); o; o = o->next) {
		if (o->place != fs->id)
			continue;
		if (o->holders & v->in_sync)
			o->holders |= in_sync & ~v->in_sync & ~v->bad & ~o->damaged;
		/* A replica that was dropped with the last good copy still owes it. */
		if (o->holders & members || s->struck & members & ~v->first_members)
			keep_only(s, o, members);
	}
	v->in_sync = in_sync;
	v->members = members;
}

void volumes_follow(struct stage *s)
{
	for (size_t i = 1; i < s->run->config->nr_fs; i++)
		follow_volume(s, &s->run->config->fs[i]);
}

void volumes_note_object(struct stage *s, struct known_object *o)
{
	const struct config *c = s->run->config;
	unsigned bad = 0;

	volumes_follow(s);
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		const struct volume_tally *v = &s->volumes[replica_index(fs->id)];

		if (config_volume_place(fs) != o->place)
			continue;
		o->holders |= v->in_sync;
		bad |= v->bad & (fs->stripe ? v->members : ~0U);
	}
	keep_only(s, o, ~bad);
}

void volumes_harm_object(struct stage *s, uint32_t node, struct known_object *o)
{
	volumes_follow(s);
	o->damaged |= NODE_BIT(node);
	keep_only(s, o, ~NODE_BIT(node));
}

void volumes_harm(struct stage *s, uint32_t node, uint32_t volume, bool lasts)
{
	const struct config_fs *fs = config_fs_by_id(s->run->config, volume);

	volumes_follow(s);
	for (uint32_t i = 0; lasts && i < REPLICAS_MAX; i++)
		if (!volume || i == replica_index(volume))
			s->volumes[i].bad |= NODE_BIT(node);
	for (struct known_object *o = objects_first(); o; o = o->next)
		if (!volume || o->place == (fs ? config_volume_place(fs) : volume))
			keep_only(s, o, ~NODE_BIT(node));
}

bool volumes_lack_witness(const struct stage *s)
{
	for (const struct volume_tally *v = s->volumes; v < s->volumes + REPLICAS_MAX; v++)
		if (v->first_members && !(v->first_members & ~s->struck & ~s->absent))
			return true;
	return false;
}
