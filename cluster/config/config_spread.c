/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_spread.h"

#include <sys/param.h>

#include "cluster/config/config_apply.h"
#include "common/encoding/utf8.h"

const struct config_fs *config_visible_fs(const struct config *c, const char *name)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (!c->fs[i].is_data && !strcmp(c->fs[i].name, name))
			return &c->fs[i];
	return NULL;
}

uint32_t config_last_fs_id(const struct config *c)
{
	size_t nr = c->nr_fs;

	while (nr && c->fs[nr - 1].is_data && c->fs[nr - 1].id > CONFIG_VOLUME_BASE)
		nr--;
	return MAX(c->last_fs_id, nr ? c->fs[nr - 1].id : 0);
}

size_t config_nr_volumes(const struct config *c, unsigned pool)
{
	size_t nr = 0;

	for (size_t i = 0; i < c->nr_fs; i++)
		nr += c->fs[i].is_data && (!pool || config_fs_pool(&c->fs[i]) == pool);
	return nr;
}

size_t config_nr_volumes_left(const struct config *c)
{
	const size_t nr = config_nr_volumes(c, 0), fs_max = CONFIG_FS_MAX - CONFIG_FS_RESERVED;

	if (nr >= CONFIG_VOLUMES_MAX || c->nr_fs >= fs_max)
		return 0;
	return MIN(CONFIG_VOLUMES_MAX - nr, fs_max - c->nr_fs);
}

bool config_fs_spreads_to(const struct config_fs *fs, const struct config_fs *volume)
{
	return volume->is_data && fs->spread == SPREAD_ON &&
	       config_fs_pool(fs) == config_fs_pool(volume);
}

bool config_pool_is_used(const struct config *c, unsigned pool)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].spread == SPREAD_ON && config_fs_pool(&c->fs[i]) == pool)
			return true;
	return false;
}

uint64_t config_fs_rate(const struct config *c, const struct config_fs *fs)
{
	uint64_t rate = fs->rate;

	for (size_t i = 0; fs->is_data && i < c->nr_fs; i++)
		if (c->fs[i].rate && (fs->stripe ? config_fs_code(c, &c->fs[i]) :
						   config_fs_spreads_to(&c->fs[i], fs)))
			rate = rate ? MIN(rate, c->fs[i].rate) : c->fs[i].rate;
	return rate;
}

const char *spread_mode_name(enum spread_mode mode)
{
	if (mode == SPREAD_AUTO)
		return "auto";
	return mode == SPREAD_ON ? "on" : "off";
}

bool config_rack_name_is_good(const char *name)
{
	return apply_name_is_good(name, CONFIG_RACK_MAX) && utf8_is_valid(name, strlen(name));
}

static unsigned members_in_rack(const struct config *c, const struct config_fs *fs,
				const struct config_node *n, uint32_t except)
{
	unsigned nr = 0;

	for (size_t i = 0; i < fs->nr_members; i++) {
		const struct config_node *other = config_node_by_id(c, fs->members[i]);

		nr += other && other != n && other->id != except && !strcmp(other->rack, n->rack) &&
		      !config_fs_is_leaving(c, fs, other->id);
	}
	return nr;
}

unsigned config_rack_mates(const struct config *c, const struct config_fs *fs, uint32_t node,
			   uint32_t except)
{
	const struct config_node *n = config_node_by_id(c, node);
	unsigned nr;

	if (!n || !*n->rack)
		return 0;
	nr = members_in_rack(c, fs, n, except);
	for (const struct config_fs *other = NULL; (other = config_next_sibling(c, fs, other));)
		nr += config_shard_is_former(c, other) ? 0 : members_in_rack(c, other, n, except);
	return nr;
}

unsigned config_stripe_rack_share(const struct config *c, const struct stripe *s)
{
	unsigned most = 0;

	for (unsigned i = 0; i < s->width; i++)
		if (s->slots[i])
			most = MAX(most,
				   1 + config_rack_mates(c, s->slots[i], s->slots[i]->server, 0));
	return most;
}

/* ---- commands ---- */

static int find_settable(struct config *c, uint32_t id, struct config_fs **ret_fs)
{
	struct config_fs *fs = (struct config_fs *)config_fs_by_id(c, id);

	if (c->level < CONFIG_SPREAD_LEVEL)
		return -EOPNOTSUPP;
	if (!fs || !fs->copies || fs->is_data)
		return -ENOENT;
	*ret_fs = fs;
	return 0;
}

int apply_fs_set_spread(struct config *c, const struct cmd_fs_set_spread *cmd)
{
	struct config_fs *fs;
	int r = cmd->mode > SPREAD_AUTO ? -EINVAL : find_settable(c, cmd->fs, &fs);

	if (!r)
		fs->spread = cmd->mode;
	if (!r && fs->tier && config_fs_awaits_spread(fs))
		fs->spread = SPREAD_ON;
	return r;
}

int apply_fs_set_spread_after(struct config *c, const struct cmd_fs_set_spread_after *cmd)
{
	struct config_fs *fs;
	int r = find_settable(c, cmd->fs, &fs);

	if (!r)
		fs->spread_after_s = cmd->seconds;
	return r;
}

int apply_fs_begin_spread(struct config *c, const struct cmd_fs_begin_spread *cmd)
{
	struct config_fs *fs;
	int r = find_settable(c, cmd->fs, &fs);

	if (r)
		return r;
	if (!config_fs_awaits_spread(fs))
		return -EAGAIN;
	fs->spread = SPREAD_ON;
	return 0;
}

int apply_node_set_rack(struct config *c, const struct cmd_node_set_rack *cmd)
{
	struct config_node *n = (struct config_node *)config_node_by_id(c, cmd->node);

	if (c->level < CONFIG_SPREAD_LEVEL)
		return -EOPNOTSUPP;
	if (!n)
		return -ENOENT;
	if (*cmd->rack && !config_rack_name_is_good(cmd->rack))
		return -EINVAL;
	memccpy(n->rack, cmd->rack, 0, sizeof(n->rack));
	return 0;
}
