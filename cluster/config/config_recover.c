/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_recover.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/config/config_address.h"
#include "cluster/config/config_job.h"
#include "cluster/config/config_keys.h"
#include "cluster/config/config_pair.h"
#include "cluster/config/config_tier.h"
#include "cluster/config/junction.h"
#include "common/cleanup.h"

/* A server makes a filesystem only at this epoch. */
enum { FIRST_EPOCH = 1 };

static bool is_held(const uint32_t *held, size_t nr_held, uint32_t fs)
{
	for (size_t i = 0; i < nr_held; i++)
		if (held[i] == fs)
			return true;
	return false;
}

/* next_node_id stays, so config_gate() refuses the others as removed. */
static void keep_only_node(struct config *c, const struct config_node *survivor)
{
	c->nodes[0] = *survivor;
	c->nr_nodes = 1;
	c->nodes[0].voter = true;
	c->nodes[0].state = NODE_DOWN;
	c->nodes[0].use = NODE_STORES;
	/* Whoever has one of the old machines may have kept a token. */
	for (size_t i = 0; i < c->nr_tokens; i++)
		c->tokens[i].used = true;
}

static void place_on(struct config_fs *fs, uint32_t node)
{
	fs->server = fs->members[0] = fs->in_sync[0] = node;
	fs->nr_members = fs->nr_in_sync = 1;
	fs->nr_leaving = fs->nr_departed = 0;
	fs->stale_has_synced = false;
	fs->want = 0;
	fs->chosen = false;
	fs->epoch += CONFIG_RECOVER_EPOCHS;
	/* Also if it is listed as in sync: a node that was cut off never heard that it fell behind.
	 */
	fs->stale_epoch = fs->epoch;
}

bool config_recover_has_objects(const struct config *c)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].is_data || c->fs[i].spread == SPREAD_ON)
			return true;
	return c->nr_tiers;
}

/*
 * The old nodes may have made filesystems that the survivor never heard of. A new one
 * with such an id would sweep their objects. As destroyed ones they keep them until the root's loss
 * is acknowledged.
 */
static void skip_ids(struct config *c)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (!c->fs[i].is_data)
			c->last_fs_id = MAX(c->last_fs_id, c->fs[i].id);
	c->last_fs_id += JUNCTION_TAGS;
}

/* Destroying it would leave a junction in its parent that nobody can remove. */
static void start_empty(struct config *c, struct config_fs *fs)
{
	fs->epoch = FIRST_EPOCH;
	fs->lacks_shards = fs->stripe;
	fs->is_unchecked = false;
	fs->stale_epoch = !fs->is_data && config_recover_has_objects(c) ? CONFIG_RECOVER_EMPTIED :
									  0;
	for (size_t i = 0; i < c->nr_fs; i++)
		if (!strcmp(c->fs[i].parent, fs->name))
			strcpy(c->fs[i].parent, CONFIG_NO_PARENT);
}

bool config_recover_starts_empty(const struct config_fs *fs)
{
	return fs->copies && fs->epoch == FIRST_EPOCH;
}

int config_recover(const struct config *old, uint32_t survivor, const uint32_t *held,
		   size_t nr_held, struct config **ret_config)
{
	const struct config_node *node = config_node_by_id(old, survivor);
	_cleanup_config_ struct config *c = node ? config_copy(old) : NULL;
	bool has_files = false;

	if (!c)
		return node ? -ENOMEM : -ENOENT;
	keep_only_node(c, node);
	config_claims_prune(c);
	config_pairs_prune(c);
	config_jobs_prune(c);
	config_keys_prune(c);
	config_tiers_recover(c);
	/* The survivor may have missed that CA, or has to make its own. */
	memset(c->ca, 0, sizeof(c->ca));
	c->version += CONFIG_RECOVER_VERSIONS;
	for (struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		if (!fs->copies)
			continue;
		place_on(fs, survivor);
		if (is_held(held, nr_held, fs->id))
			has_files |= !fs->is_data;
		else
			start_empty(c, fs);
	}
	if (!has_files)
		return -ENODATA;
	if (config_recover_has_objects(c))
		skip_ids(c);
	*ret_config = TAKE_PTR(c);
	return 0;
}
