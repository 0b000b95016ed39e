/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/fs/fs_tier.h"

#include "cli/lib/units.h"
#include "cli/tier/tier.h"
#include "common/escape.h"
#include "common/input.h"

/* NULL: the command has no such setting. */
static const char *value_of(const struct fs_args *a, const char *prefix)
{
	for (unsigned i = a->nr_words; i-- > 1;)
		if (!strncmp(a->words[i], prefix, strlen(prefix)))
			return a->words[i] + strlen(prefix);
	return NULL;
}

static int set(struct cli_node *n, const struct fs_args *a, const struct cmd_fs_set_tier *cmd)
{
	int r;

	if (!cmd->tier && cmd->cold_after_s) {
		print_error("cfs fs: cold-after needs a tier: add tier=NAME\n");
		return 1;
	}
	r = n->config->nr_tiers ? cli_order(n, CMD_fs_set_tier, cmd) : 0;
	for (int ms = 0; !r && ms < FS_ASK_MS && !fs_refresh(n); ms += FS_LOOK_MS, fs_pause()) {
		const struct config_fs *fs = config_fs_by_id(n->config, cmd->fs);

		if (!fs || fs->tier != cmd->tier ||
		    (cmd->cold_after_s && fs->cold_after_s != cmd->cold_after_s))
			continue;
		/* A later setting of this command may yet turn spreading on. */
		if (fs->spread == SPREAD_ON || !value_of(a, "spread="))
			tier_print_effect(n->config, fs);
		break;
	}
	return r;
}

bool fs_tier_parse(const char *text, uint64_t *ret_unused)
{
	*ret_unused = 0;
	return *text;
}

int fs_tier_set(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t unused)
{
	const char *name = value_of(a, "tier=") ?: "", *time = value_of(a, "cold-after=");
	const bool is_none = input_is(input_of(name), "none");
	const struct config_tier *t = is_none ? NULL : tier_find("fs", n->config, name);
	uint64_t seconds = 0;

	(void)unused;
	if ((!is_none && !t) || (time && !fs_cold_after_parse(time, &seconds)))
		return 1;
	return set(n, a, &(struct cmd_fs_set_tier){ id, t ? t->id : 0, (uint32_t)seconds });
}

bool fs_cold_after_parse(const char *text, uint64_t *ret_s)
{
	return units_parse_time(text, ret_s) == 0;
}

int fs_cold_after_set(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t seconds)
{
	const struct config_fs *fs = config_fs_by_id(n->config, id);

	if (value_of(a, "tier="))
		return 0;
	return set(n, a, &(struct cmd_fs_set_tier){ id, fs ? fs->tier : 0, (uint32_t)seconds });
}
