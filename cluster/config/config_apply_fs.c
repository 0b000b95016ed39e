/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The commands about filesystems, as config_apply.c says. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/config/config_apply.h"
#include "cluster/config/config_spread.h"
#include "cluster/config/junction.h"
#include "cluster/config/config_tier.h"
#include "cluster/config/config_stripe.h"
#include "common/array.h"
#include "common/by_id.h"
#include "wire/disks.h"

static struct config_fs *fs_of(struct config *c, uint32_t id)
{
	return (struct config_fs *)config_fs_by_id(c, id);
}

/* One that has copies to be placed. */
static struct config_fs *own_fs_of(struct config *c, uint32_t id)
{
	struct config_fs *fs = fs_of(c, id);

	return fs && fs->copies ? fs : NULL;
}

/* For a command that holds only at the epoch that its sender has seen. */
static int fs_at_epoch(struct config *c, uint32_t id, uint64_t expected, struct config_fs **ret_fs)
{
	*ret_fs = fs_of(c, id);
	return !*ret_fs ? -ENOENT : (*ret_fs)->epoch != expected ? -EAGAIN : 0;
}

static void ids_remove(uint32_t *ids, size_t *nr, uint32_t id)
{
	by_id_remove(ids, nr, sizeof(*ids), id);
}

/* There is room. */
static void ids_add(uint32_t *ids, size_t *nr, uint32_t id)
{
	ids_remove(ids, nr, id);
	ids[(*nr)++] = id;
	BY_ID_SORT(ids, *nr);
}

/* ---- life ---- */

static int may_store(const struct config *c, uint32_t node)
{
	return !config_node_by_id(c, node) ? -ENOENT : config_node_stores(c, node) ? 0 : -ENODEV;
}

static int add_member(const struct config *c, struct config_fs *fs, uint32_t node)
{
	int r = may_store(c, node);

	if (!r && !config_fs_is_member(fs, node) && config_fs_occupies(c, fs, node))
		r = -EEXIST;
	if (!r && fs->nr_members == CONFIG_MEMBERS_MAX && !config_fs_is_member(fs, node))
		r = -EMLINK;
	if (!r)
		ids_add(fs->members, &fs->nr_members, node);
	return r;
}

/* A filesystem is younger than its parent, so none can come below itself. */
static int adopt(struct config *c, struct config_fs *orphan, const char *name)
{
	const struct config_fs *parent = config_visible_fs(c, name);

	if (!parent || parent->id >= orphan->id)
		return parent ? -ELOOP : -ENOENT;
	strcpy(orphan->parent, name);
	return (int)orphan->id;
}

static_assert(CONFIG_FS_MAX <= JUNCTION_TAGS, "each filesystem can have a tag of its own");

/* The next whose tag is free; 0: there is none. It is also the result of a command, which is an int. */
static uint32_t next_fs_id(const struct config *c)
{
	const uint32_t max = c->nr_volumes_made ? CONFIG_VOLUME_BASE : INT32_MAX;
	uint32_t id = config_last_fs_id(c);
	bool taken[JUNCTION_TAGS] = { false };

	for (size_t i = 0; i < c->nr_fs; i++)
		taken[junction_tag(c->fs[i].id)] |= !c->fs[i].is_data;
	while (c->nr_fs < CONFIG_FS_MAX && id < max)
		if (!taken[junction_tag(++id)])
			return id;
	return 0;
}

int apply_add_fs(struct config *c, const char *name, const char *parent, struct config_fs *new)
{
	const struct config_fs *same = config_fs_by_name(c, name);
	bool has_parent = c->nr_fs ? config_visible_fs(c, parent) != NULL : !strcmp(parent, "/");
	struct config_fs *fs;

	if (!apply_name_is_good(name, sizeof(new->name)))
		return -EINVAL;
	if (same && !same->copies != !new->copies)
		return -EEXIST;
	if (same && !strcmp(same->parent, CONFIG_NO_PARENT))
		return adopt(c, fs_of(c, same->id), parent);
	if (same)
		return strcmp(same->parent, parent) ? -EEXIST : (int)same->id;
	if (!has_parent)
		return -ENOENT;
	new->id = next_fs_id(c);
	if (!new->id)
		return -ENOSPC;
	fs = config_add_fs(c, new->id);
	if (!fs)
		return -ENOMEM;
	*fs = *new;
	strcpy(fs->name, name);
	strcpy(fs->parent, parent);
	config_tier_inherit(c, fs);
	config_storage_init(c, fs);
	return (int)fs->id;
}

int apply_fs_make(struct config *c, const struct cmd_fs_make *cmd)
{
	struct config_fs new = { .epoch = 1, .server = cmd->server, .in_sync = { cmd->server }, .nr_in_sync = 1, .copies = cmd->copies };
	int r = add_member(c, &new, cmd->server);

	new.chosen = cmd->chosen;
	for (size_t i = 0; !r && i < cmd->others.n; i++)
		r = add_member(c, &new, cmd->others.v[i]);
	if (!r && (new.copies < new.nr_members || new.copies > CONFIG_MEMBERS_MAX))
		r = -EINVAL;
	return r < 0 ? r : apply_add_fs(c, cmd->fs_name, cmd->parent, &new);
}

int apply_fs_create(struct config *c, const struct cmd_fs_create *cmd)
{
	return apply_fs_make(c, &(struct cmd_fs_make){ cmd->fs_name, cmd->parent, cmd->server, .copies = CONFIG_COPIES });
}

bool apply_has_volume_ids(const struct config *c, size_t nr)
{
	return CONFIG_VOLUME_BASE + c->nr_volumes_made + nr < PLACE_STRIPE && config_last_fs_id(c) <= CONFIG_VOLUME_BASE;
}

int apply_add_volume(struct config *c, struct config_fs new)
{
	struct config_fs *fs;

	new.id = CONFIG_VOLUME_BASE + c->nr_volumes_made + 1;
	new.epoch = new.nr_in_sync = 1;
	new.in_sync[0] = new.server;
	new.is_data = true;
	strcpy(new.parent, CONFIG_NO_PARENT);
	snprintf(new.name, sizeof(new.name), CONFIG_ALL_VOLUMES "-%u", new.id - CONFIG_VOLUME_BASE);
	fs = config_add_fs(c, new.id);
	if (!fs)
		return -ENOMEM;
	*fs = new;
	c->nr_volumes_made++;
	return (int)new.id;
}

int apply_volume_make(struct config *c, const struct cmd_volume_make *cmd)
{
	struct config_fs new = { .copies = POOL_COPIES(cmd->pool), .storage[STORAGE_CLASS] = POOL_CLASS(cmd->pool) };
	int r = 0;

	if (c->level < CONFIG_SPREAD_LEVEL)
		return -EOPNOTSUPP;
	if (!cmd->members.n || cmd->members.n > new.copies || new.copies > CONFIG_MEMBERS_MAX ||
	    POOL_CLASS(cmd->pool) >= (c->level < CONFIG_STORAGE_LEVEL ? 1 : NR_CLASSES))
		return -EINVAL;
	if (config_nr_volumes(c, cmd->pool) != cmd->expected)
		return -EAGAIN;
	for (size_t i = 0; !r && i < cmd->members.n; i++)
		r = add_member(c, &new, cmd->members.v[i]);
	if (r < 0 || !config_nr_volumes_left(c) || !apply_has_volume_ids(c, 1))
		return r ?: -ENOSPC;
	new.server = cmd->members.v[0];
	return apply_add_volume(c, new);
}

static bool fill_shared(struct config_shared *s, const struct cmd_fs_share *cmd)
{
	return memccpy(s->source, cmd->source, 0, sizeof(s->source)) && memccpy(s->options, cmd->options, 0, sizeof(s->options)) &&
	       memccpy(s->before, cmd->before, 0, sizeof(s->before)) && memccpy(s->after, cmd->after, 0, sizeof(s->after));
}

/* Places are told apart by their source (shared.h), so no two have the same. */
static int may_share(const struct config *c, const struct config_shared *new)
{
	const struct config_shared *old = config_shared_by_fs(c, new->fs);

	if (new->fs)
		return old && !memcmp(old, new, sizeof(*new)) ? 0 : -EEXIST;
	for (size_t i = 0; i < c->nr_shared; i++)
		if (!strcmp(c->shared[i].source, new->source))
			return -EADDRINUSE;
	return c->nr_shared < CONFIG_SHARED_MAX ? 0 : -EMLINK;
}

int apply_fs_share(struct config *c, const struct cmd_fs_share *cmd)
{
	const struct config_fs *same = config_fs_by_name(c, cmd->fs_name);
	struct config_shared new = { .fs = same ? same->id : 0 };
	int r = !c->nr_fs ? -ENOENT : fill_shared(&new, cmd) ? may_share(c, &new) : -ENAMETOOLONG;

	if (r < 0)
		return r;
	if (ARRAY_RESERVE(c->shared, c->nr_shared + 1))
		return -ENOMEM;
	r = apply_add_fs(c, cmd->fs_name, cmd->parent, &(struct config_fs){ .epoch = 1 });
	if (r > 0 && !new.fs) {
		new.fs = (uint32_t)r;
		c->shared[c->nr_shared++] = new; /* Ids only grow. */
	}
	return r;
}

int apply_fs_rename(struct config *c, const struct cmd_fs_rename *cmd)
{
	const struct config_fs *same = config_fs_by_name(c, cmd->fs_name);
	struct config_fs *fs = fs_of(c, cmd->fs);

	if (!fs)
		return -ENOENT;
	if (fs->id == JUNCTION_ROOT_FS || fs->is_data)
		return -EPERM;
	if (!apply_name_is_good(cmd->fs_name, sizeof(fs->name)))
		return -EINVAL;
	if (same)
		return same == fs ? 0 : -EEXIST;
	for (size_t i = 0; i < c->nr_fs; i++)
		if (!strcmp(c->fs[i].parent, fs->name))
			strcpy(c->fs[i].parent, cmd->fs_name);
	strcpy(fs->name, cmd->fs_name);
	return 0;
}

void apply_remove_fs(struct config *c, uint32_t id)
{
	if (!c->nr_volumes_made || id <= CONFIG_VOLUME_BASE)
		c->last_fs_id = MAX(c->last_fs_id, id);
	BY_ID_REMOVE(c->fs, c->nr_fs, id);
	BY_ID_REMOVE(c->shared, c->nr_shared, id);
}

int apply_fs_destroy(struct config *c, const struct cmd_fs_destroy *cmd)
{
	const struct config_fs *fs = fs_of(c, cmd->fs);

	if (!fs)
		return config_fs_was_destroyed(c, cmd->fs) ? 0 : -ENOENT;
	if (fs->id == JUNCTION_ROOT_FS)
		return -EPERM;
	for (size_t i = 0; i < c->nr_fs; i++) {
		if (strcmp(c->fs[i].parent, fs->name))
			continue;
		if (!cmd->orphans)
			return -EBUSY;
		strcpy(c->fs[i].parent, CONFIG_NO_PARENT);
	}
	apply_remove_fs(c, cmd->fs);
	return 0;
}

int apply_volume_retire(struct config *c, const struct cmd_volume_retire *cmd)
{
	const struct config_fs *fs = fs_of(c, cmd->fs);

	if (c->level < CONFIG_SPREAD_LEVEL)
		return -EOPNOTSUPP;
	if (!fs || !fs->is_data || fs->stripe)
		return -ENOENT;
	if (config_pool_is_used(c, config_fs_pool(fs)))
		return -EBUSY;
	apply_remove_fs(c, cmd->fs);
	return 0;
}

/* ---- who serves ---- */

static bool has_departed(const struct config_fs *fs, uint32_t node)
{
	for (size_t i = 0; i < fs->nr_departed; i++)
		if (fs->departed[i] == node)
			return true;
	return false;
}

static void note_departed(struct config_fs *new, const struct config_fs *old)
{
	new->nr_departed = 0;
	for (const uint32_t *id = old->members; id < old->members + old->nr_members; id++)
		if (!config_fs_in_sync(new, *id) && (config_fs_in_sync(old, *id) || has_departed(old, *id)))
			new->departed[new->nr_departed++] = *id;
}

int apply_fs_change(struct config *c, const struct cmd_fs_change *cmd)
{
	struct config_fs *fs, new;
	int r = fs_at_epoch(c, cmd->fs, cmd->expected, &fs);

	if (r < 0)
		return r;
	new = *fs;
	if (config_ids_set(new.in_sync, &new.nr_in_sync, CONFIG_MEMBERS_MAX, cmd->in_sync.v, cmd->in_sync.n) < 0)
		return -EINVAL;
	for (size_t i = 0; i < new.nr_in_sync; i++)
		if (!config_fs_is_member(fs, new.in_sync[i]))
			return -EINVAL;
	if (!config_fs_in_sync(&new, cmd->server))
		return -EINVAL;
	/* Only one that held every acknowledged operation may take over. */
	if (cmd->server != fs->server && !config_fs_in_sync(fs, cmd->server) && !cmd->force)
		return -EINVAL;
	new.server = cmd->server;
	if (new.want == new.server)
		new.want = 0;
	new.epoch++;
	if (c->level >= CONFIG_DEPARTED_LEVEL)
		note_departed(&new, fs);
	if (cmd->server != fs->server && !config_fs_in_sync(fs, cmd->server)) {
		new.stale_epoch = new.epoch;
		new.stale_has_synced = cmd->force == FS_FORCE_OVER_SURVIVORS && has_departed(fs, cmd->server);
		/* Whoever takes over before the loss is recorded must record it too. */
		if (!new.stale_has_synced)
			new.nr_departed = 0;
	}
	*fs = new;
	return 0;
}

int apply_fs_forget_departed(struct config *c, const struct cmd_fs_forget_departed *cmd)
{
	struct config_fs *fs;
	int r = c->level < CONFIG_DEPARTED_LEVEL ? -EOPNOTSUPP : fs_at_epoch(c, cmd->fs, cmd->expected, &fs);

	if (r < 0)
		return r;
	fs->nr_departed = 0;
	return 0;
}

int apply_fs_want(struct config *c, const struct cmd_fs_want *cmd)
{
	struct config_fs *fs = fs_of(c, cmd->fs), tried;
	int r = 0;

	if (!fs)
		return -ENOENT;
	tried = *fs;
	if (cmd->node && cmd->node != fs->server)
		r = !fs->copies || config_fs_is_leaving(c, fs, cmd->node) ? -ENODEV : add_member(c, &tried, cmd->node);
	if (r < 0)
		return r;
	if (fs->epoch != cmd->expected)
		return -EAGAIN;
	fs->want = cmd->node == fs->server ? 0 : cmd->node;
	return 0;
}

/* ---- who has a copy ---- */

int apply_fs_set_members(struct config *c, const struct cmd_fs_set_members *cmd)
{
	struct config_fs *fs, new;
	int r = fs_at_epoch(c, cmd->fs, cmd->expected, &fs);

	if (r < 0)
		return r;
	new = *fs;
	if (config_ids_set(new.members, &new.nr_members, CONFIG_MEMBERS_MAX, cmd->members.v, cmd->members.n) < 0)
		return -EINVAL;
	for (size_t i = 0; i < new.nr_members; i++)
		if (!config_node_by_id(c, new.members[i]))
			return -ENOENT;
	for (size_t i = 0; i < fs->nr_in_sync; i++)
		if (!config_fs_is_member(&new, fs->in_sync[i]))
			return -EINVAL;
	*fs = new;
	return 0;
}

int apply_fs_add_member(struct config *c, const struct cmd_fs_add_member *cmd)
{
	struct config_fs *fs = own_fs_of(c, cmd->fs);

	return fs ? add_member(c, fs, cmd->node) : -ENOENT;
}

void apply_take_out(struct config_fs *fs, uint32_t node)
{
	ids_remove(fs->members, &fs->nr_members, node);
	ids_remove(fs->leaving, &fs->nr_leaving, node);
	if (fs->want == node)
		fs->want = 0;
}

int apply_fs_drop_member(struct config *c, const struct cmd_fs_drop_member *cmd)
{
	struct config_fs *fs;
	int r = fs_at_epoch(c, cmd->fs, cmd->expected, &fs);

	if (r < 0)
		return r;
	if (cmd->node == fs->server || cmd->node == fs->want || !config_fs_is_member(fs, cmd->node))
		return -EINVAL;
	ids_remove(fs->in_sync, &fs->nr_in_sync, cmd->node);
	apply_take_out(fs, cmd->node);
	fs->epoch++;
	return 0;
}

static bool is_kept(const struct config_fs *fs, uint32_t node)
{
	return config_fs_is_member(fs, node) && !by_id_find((void *)fs->leaving, fs->nr_leaving, sizeof(node), node);
}

/* The copies that it has or is getting, when all that goes on has ended. That of a drained node counts if it is replaced, or is the one that GOES. */
static size_t copies_now(const struct config *c, const struct config_fs *fs, uint32_t goes)
{
	return MIN(fs->copies, config_nr_stores(c) + (goes && !config_node_stores(c, goes)));
}

int apply_fs_place(struct config *c, const struct cmd_fs_place *cmd)
{
	struct config_fs *fs = own_fs_of(c, cmd->fs), new;
	bool adds, removes;
	int r;

	if (!fs || (cmd->remove && !config_node_by_id(c, cmd->remove)))
		return -ENOENT;
	if (cmd->add == cmd->remove)
		return -EINVAL;
	new = *fs;
	adds = cmd->add && !is_kept(fs, cmd->add);
	removes = is_kept(fs, cmd->remove);
	/* Two nodes may choose the same replacement, and half an exchange would change the number of replicas. */
	if (c->level >= DISKS_LEVEL && cmd->add && cmd->remove && adds != removes)
		return -EAGAIN;
	r = cmd->add ? add_member(c, &new, cmd->add) : 0;
	if (r < 0)
		return r;
	ids_remove(new.leaving, &new.nr_leaving, cmd->add);
	if (removes)
		ids_add(new.leaving, &new.nr_leaving, cmd->remove);
	if (fs->is_data && adds != removes)
		return -EPERM;
	if (removes && !adds)
		new.copies = (uint8_t)(copies_now(c, fs, cmd->remove) - 1);
	else if (adds && !removes)
		new.copies = (uint8_t)MAX(fs->copies, new.nr_members - new.nr_leaving);
	if (!new.copies || new.copies > CONFIG_MEMBERS_MAX)
		return -ENOTEMPTY;
	if (removes && new.want == cmd->remove)
		new.want = 0;
	*fs = new;
	return 0;
}

/* ---- settings ---- */

int apply_fs_set_ack(struct config *c, const struct cmd_fs_set_ack *cmd)
{
	struct config_fs *fs = fs_of(c, cmd->fs);

	if (!fs)
		return -ENOENT;
	fs->ack_copies = cmd->copies;
	return 0;
}

int apply_fs_set_copies(struct config *c, const struct cmd_fs_set_copies *cmd)
{
	struct config_fs *fs = own_fs_of(c, cmd->fs);

	if (!fs)
		return -ENOENT;
	if (!cmd->copies || cmd->copies > CONFIG_MEMBERS_MAX || fs->is_data)
		return -EINVAL;
	fs->copies = cmd->copies;
	return 0;
}

int apply_fs_set_rate(struct config *c, const struct cmd_fs_set_rate *cmd)
{
	struct config_fs *fs = own_fs_of(c, cmd->fs);

	if (!fs)
		return -ENOENT;
	fs->rate = cmd->rate;
	return 0;
}
