/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The commands that change the settings of storage, and stripe sets. */
#include <errno.h>

#include "cluster/config/config_apply.h"
#include "cluster/config/config_node.h"
#include "cluster/config/config_spread.h"

/* ---- settings ---- */

/*
 * Data volumes that no other filesystem uses change their class with FS. Then only the replicas
 * that lie on the wrong disks move, and no object is copied.
 */
static void take_volumes_along(struct config *c, const struct config_fs *fs, unsigned former_pool)
{
	const enum disk_class from = POOL_CLASS(former_pool), to = config_fs_data_class(fs);
	const bool takes_pool = !config_pool_is_used(c, former_pool);
	bool takes_shards = true;

	for (const struct config_fs *other = c->fs; other < c->fs + c->nr_fs; other++)
		takes_shards &= other->is_data || !other->storage[STORAGE_CODE] ||
				config_fs_data_class(other) != from;
	for (struct config_fs *volume = c->fs; volume < c->fs + c->nr_fs; volume++)
		if (volume->stripe ?
			    takes_shards && config_fs_class(volume) == from :
			    takes_pool && volume->is_data && config_fs_pool(volume) == former_pool)
			volume->storage[STORAGE_CLASS] = to;
}

int apply_fs_set_storage(struct config *c, const struct cmd_fs_set_storage *cmd)
{
	struct config_fs *fs = (struct config_fs *)config_fs_by_id(c, cmd->fs);
	unsigned former_pool;

	if (c->level < CONFIG_STORAGE_LEVEL)
		return -EOPNOTSUPP;
	if (!fs || !fs->copies || fs->is_data)
		return -ENOENT;
	if (!config_storage_is_valid(cmd->setting, cmd->value) ||
	    (cmd->setting == STORAGE_RESERVED && c->level < CONFIG_RESERVED_LEVEL))
		return -EINVAL;
	former_pool = config_fs_pool(fs);
	fs->storage[cmd->setting] = cmd->value;
	if (config_fs_pool(fs) != former_pool && fs->spread == SPREAD_ON)
		take_volumes_along(c, fs, former_pool);
	return 0;
}

int apply_fs_choose_class(struct config *c, const struct cmd_fs_choose_class *cmd)
{
	const struct config_fs *fs = config_fs_by_id(c, cmd->fs);

	if (!fs || cmd->setting > STORAGE_DATA_CLASS || fs->storage[cmd->setting] != CLASS_AUTO)
		return -EAGAIN;
	return apply_fs_set_storage(c, &(struct cmd_fs_set_storage){ cmd->fs, cmd->setting,
								     cmd->value });
}

int apply_node_set_classes(struct config *c, const struct cmd_node_set_classes *cmd)
{
	struct config_node *n = (struct config_node *)config_node_by_id(c, cmd->node);

	if (c->level < CONFIG_STORAGE_LEVEL)
		return -EOPNOTSUPP;
	if (!n || cmd->classes >> NR_CLASSES)
		return n ? -EINVAL : -ENOENT;
	n->classes = cmd->classes;
	return 0;
}

/* ---- stripe sets ---- */

static struct config_fs shard_volume(const struct stripe *s, uint8_t slot, uint32_t node)
{
	return (struct config_fs){
		.copies = 1,
		.members = { node },
		.nr_members = 1,
		.server = node,
		.storage = { [STORAGE_CLASS] = s->disk_class, [STORAGE_CODE] = s->code },
		.stripe = s->id,
		.slot = slot,
		.lacks_shards = true,
	};
}

int apply_stripe_make(struct config *c, const struct cmd_stripe_make *cmd)
{
	const struct stripe s = { PLACE_STRIPE | (c->nr_volumes_made + 1), cmd->code,
				  .disk_class = cmd->disk_class };
	const struct wire_u32s *nodes = &cmd->members;
	int r = 0;

	if (c->level < CONFIG_STORAGE_LEVEL)
		return -EOPNOTSUPP;
	if (!code_is_valid(s.code) || nodes->n != CODE_WIDTH(s.code) || s.disk_class >= NR_CLASSES)
		return -EINVAL;
	if (config_nr_shard_volumes(c, s.code, s.disk_class) != cmd->expected)
		return -EAGAIN;
	for (size_t i = 0; i < nodes->n; i++) {
		if (!config_node_stores(c, nodes->v[i]))
			return -ENODEV;
		for (size_t k = 0; k < i; k++)
			if (nodes->v[k] == nodes->v[i])
				return -EINVAL;
	}
	if (config_nr_volumes_left(c) < nodes->n || !apply_has_volume_ids(c, nodes->n))
		return -ENOSPC;
	for (uint8_t i = 0; r >= 0 && i < nodes->n; i++)
		r = apply_add_volume(c, shard_volume(&s, i, nodes->v[i]));
	return r < 0 ? r : (int)s.id;
}

int apply_stripe_retire(struct config *c, const struct cmd_stripe_retire *cmd)
{
	struct stripe s;

	if (!config_stripe_load(c, cmd->stripe, &s))
		return -ENOENT;
	if (config_stripe_is_used(c, &s))
		return -EBUSY;
	for (size_t i = c->nr_fs; i--;)
		if (c->fs[i].stripe == s.id)
			apply_remove_fs(c, c->fs[i].id);
	return 0;
}

static void doubt(struct config_fs *volume)
{
	volume->is_unchecked |= !volume->lacks_shards;
	volume->lacks_shards = true;
}

void apply_doubt_shards(struct config *c, uint32_t node)
{
	for (size_t i = 0; c->level >= CONFIG_TWINS_LEVEL && i < c->nr_fs; i++)
		if (c->fs[i].stripe && c->fs[i].server == node)
			doubt(&c->fs[i]);
}

/* Without room, the newest twin goes. It has never been whole. */
static bool has_room_for_twin(const struct config *c, const struct stripe *s, uint8_t slot)
{
	unsigned nr = 0;

	for (unsigned i = 0; i < s->nr_volumes; i++)
		nr += s->volumes[i]->slot == slot;
	return c->level >= CONFIG_TWINS_LEVEL && nr < SLOT_VOLUMES_MAX && c->nr_fs < CONFIG_FS_MAX;
}

int apply_shard_make(struct config *c, const struct cmd_shard_make *cmd)
{
	struct config_fs new;
	struct stripe s;

	if (!config_stripe_load(c, cmd->stripe, &s))
		return -ENOENT;
	if (cmd->slot >= s.width)
		return -EINVAL;
	if (cmd->former != (s.slots[cmd->slot] ? s.slots[cmd->slot]->id : 0))
		return -EAGAIN;
	if (!config_node_stores(c, cmd->node))
		return -ENODEV;
	new = shard_volume(&s, cmd->slot, cmd->node);
	for (unsigned i = 0; i < s.nr_volumes; i++)
		if (s.volumes[i]->slot != cmd->slot && config_fs_is_member(s.volumes[i], cmd->node))
			return -EEXIST;
	if (!config_shard_is_spare(c, &new))
		return -ENOTEMPTY;
	if (!apply_has_volume_ids(c, 1) || (!cmd->former && c->nr_fs == CONFIG_FS_MAX))
		return -ENOSPC;
	if (cmd->former && has_room_for_twin(c, &s, cmd->slot))
		doubt((struct config_fs *)s.slots[cmd->slot]);
	else if (cmd->former)
		apply_remove_fs(c, cmd->former);
	return apply_add_volume(c, new);
}

static void remove_twins(struct config *c, uint32_t stripe, uint8_t slot, uint32_t kept)
{
	for (size_t i = c->nr_fs; i--;)
		if (c->fs[i].stripe == stripe && c->fs[i].slot == slot && c->fs[i].id != kept)
			apply_remove_fs(c, c->fs[i].id);
}

int apply_shard_set_lacking(struct config *c, const struct cmd_shard_set_lacking *cmd)
{
	struct config_fs *fs = (struct config_fs *)config_fs_by_id(c, cmd->fs);

	if (!fs || !fs->stripe)
		return -ENOENT;
	if (fs->epoch != cmd->expected)
		return -EAGAIN;
	if (cmd->lacks == SHARDS_UNCHECKED && c->level >= CONFIG_TWINS_LEVEL) {
		doubt(fs);
		return 0;
	}
	fs->lacks_shards = cmd->lacks;
	fs->is_unchecked = false;
	if (!fs->lacks_shards)
		remove_twins(c, fs->stripe, fs->slot, fs->id);
	return 0;
}
