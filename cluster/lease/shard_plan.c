/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/lease/shard_plan.h"

#include <limits.h>

bool shard_plan_replacement(struct placement *p, const struct stripe *s, uint8_t slot,
			    struct cmd_shard_make *ret_cmd)
{
	struct config_fs like = { 0 };
	unsigned nr_whole = 0;
	uint32_t node;

	for (unsigned i = 0; i < s->nr_volumes; i++) {
		const struct config_fs *other = s->volumes[i];

		if (other->slot == slot || !config_shard_is_usable(p->c, other) ||
		    !p->is_whole(p->ctx, other, other->server))
			continue;
		like = *other;
		nr_whole++;
	}
	if (nr_whole < s->k)
		return false;
	/* The new volume will be as large as a sibling, whose size is known. */
	like.slot = slot;
	like.nr_members = 0;
	node = placement_replacement(p, &like);
	if (!node)
		return false;
	placement_count_newcomer(p, node);
	*ret_cmd = (struct cmd_shard_make){ s->id, slot, s->slots[slot] ? s->slots[slot]->id : 0,
					    node };
	return true;
}

static bool shares_node(const struct stripe *s, unsigned slot)
{
	for (unsigned i = 0; i < slot; i++)
		if (s->slots[i] && s->slots[i]->server == s->slots[slot]->server)
			return true;
	return false;
}

bool shard_plan_separation(const struct placement *p, const struct usages *all,
			   const struct stripe *s, struct cmd_fs_place *ret_cmd)
{
	for (unsigned i = 0; i < s->width; i++) {
		const struct config_fs *fs = s->slots[i];
		const struct wire_usage *u = fs ? usages_find(all, fs->id, fs->server) : NULL;

		if (!u || !shares_node(s, i) || !placement_can_exchange(p, fs))
			continue;
		*ret_cmd = (struct cmd_fs_place){
			fs->id, usages_find_target(all, p, fs, fs->server, u->bytes, UINT_MAX),
			fs->server
		};
		return ret_cmd->add;
	}
	return false;
}

bool shard_plan_is_empty(const struct config *c, const struct usages *all, const struct stripe *s)
{
	unsigned nr = 0;

	for (unsigned i = 0; i < s->width; i++) {
		const struct config_fs *fs = s->slots[i];
		const struct wire_usage *u = config_shard_is_ready(c, fs) ?
						     usages_find(all, fs->id, fs->server) :
						     NULL;

		/* The one file is its root directory. */
		nr += u && u->files == 1;
	}
	return nr >= s->k && nr > s->width - s->k;
}
