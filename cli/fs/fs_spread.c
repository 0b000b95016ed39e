/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/fs/fs_spread.h"

#include <stdio.h>
#include <sys/param.h>

#include "cli/lib/units.h"
#include "cluster/config/config_spread.h"
#include "common/escape.h"
#include "common/input.h"

enum { VOLUMES_MS = 10000 };

static bool has_level(const struct config *c)
{
	if (c->level < CONFIG_SPREAD_LEVEL)
		print_error("cfs fs: spreading needs cluster level %d, and the cluster is at level "
			    "%u: run cfs upgrade\n",
			    CONFIG_SPREAD_LEVEL, c->level);
	return c->level >= CONFIG_SPREAD_LEVEL;
}

bool fs_spread_parse(const char *text, uint64_t *ret_mode)
{
	bool is_on;

	if (input_is(input_of(text), "auto"))
		*ret_mode = SPREAD_AUTO;
	else if (input_flag(input_of(text), &is_on) == 0)
		*ret_mode = is_on ? SPREAD_ON : SPREAD_OFF;
	else
		return false;
	return true;
}

static bool has_volumes(const struct config *c, const struct config_fs *fs)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (config_fs_spreads_to(fs, &c->fs[i]) &&
		    c->fs[i].nr_in_sync < MIN(c->fs[i].nr_members, fs->copies))
			return false;
	return fs->spread == SPREAD_ON && config_nr_volumes(c, fs->copies);
}

/* What is written after the command should be spread at once. */
static void await_volumes(struct cli_node *n, uint32_t id)
{
	for (int ms = 0; ms < VOLUMES_MS && fs_refresh(n) == 0; ms += FS_LOOK_MS) {
		const struct config_fs *fs = config_fs_by_id(n->config, id);

		if (!fs || has_volumes(n->config, fs))
			return;
		fs_pause();
	}
}

int fs_spread_set(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t mode)
{
	static const char *const effects[] = {
		[SPREAD_OFF] = "large files return to its own replicas",
		[SPREAD_ON] = "large files spread over all disks",
		[SPREAD_AUTO] = "large files spread once there are more disks than replicas",
	};
	int r;

	if (!has_level(n->config))
		return 1;
	r = cli_order(n, CMD_fs_set_spread, &(struct cmd_fs_set_spread){ id, (uint8_t)mode });
	if (r < 0)
		return r;
	if (mode == SPREAD_ON && !a->no_wait)
		await_volumes(n, id);
	printf("%s: %s; cfs fs show %s has the progress\n", a->words[0], effects[mode],
	       a->words[0]);
	return 0;
}

bool fs_spread_after_parse(const char *text, uint64_t *ret_s)
{
	*ret_s = 0;
	return input_is(input_of(text), "default") || units_parse_time(text, ret_s) == 0;
}

int fs_spread_after_set(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t seconds)
{
	char time[UNITS_LEN];
	int r;

	if (!has_level(n->config))
		return 1;
	r = cli_order(n, CMD_fs_set_spread_after,
		      &(struct cmd_fs_set_spread_after){ id, (uint32_t)seconds });
	if (r < 0)
		return r;
	printf("%s: with spread=on, data leaves its own replicas %s after the last write\n",
	       a->words[0], units_time(seconds ?: CONFIG_SPREAD_AFTER_S, time));
	return 0;
}
