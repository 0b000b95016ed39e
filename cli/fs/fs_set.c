/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs fs set. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/fs/fs.h"
#include "cli/fs/fs_spread.h"
#include "cli/fs/fs_tier.h"
#include "cli/lib/spread_mode.h"
#include "cli/lib/units.h"
#include "common/escape.h"
#include "common/input.h"

enum { OWNERS_MS = 30000, RATE_MIN = 1 << 20 };

/* ---- ack ---- */

static bool is_unowned(const struct cli_node *n, const struct config_fs *fs)
{
	const struct config_node *server = config_node_by_id(n->config, fs->server);

	return server && cli_ask_node(n, server, PORT_FILES, MSG_fs_unowned, &(struct msg_fs_unowned_req){ fs->id, fs->epoch }, FS_STAT_MS, NULL) == 0;
}

struct owned {
	const struct cli_node *n;
	uint32_t fs;
};

static bool may_be_owned(const struct placement *p, const struct config_fs *fs, const void *ctx)
{
	const struct owned *o = ctx;

	(void)p;
	return fs->id == o->fs && !is_unowned(o->n, fs);
}

/* The server recalls what mounts own as soon as it has the new configuration. */
static bool wait_for_owners(struct cli_node *n, uint32_t id)
{
	return fs_wait(n, &(struct fs_wait){ may_be_owned, &(struct owned){ n, id }, OWNERS_MS }) == 0;
}

static bool parse_ack(const char *text, uint64_t *ret_value)
{
	*ret_value = input_is(input_of(text), "copies");
	return *ret_value || input_is(input_of(text), "node");
}

static int set_ack(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t copies)
{
	int r = cli_order(n, CMD_fs_set_ack, &(struct cmd_fs_set_ack){ id, (uint8_t)copies });

	if (r < 0)
		return r;
	if (copies && !wait_for_owners(n, id)) {
		print_error("cfs fs: %s has ack=copies now, but its server has not confirmed that "
			    "all mounts follow the setting: see cfs status, and repeat the "
			    "command\n", a->words[0]);
		return 1;
	}
	printf("%s: %s\n", a->words[0], copies ? "every change is on all replicas before its call returns" :
						"changes may stay on their node for some milliseconds after their call");
	return 0;
}

/* ---- copies ---- */

static bool parse_copies(const char *text, uint64_t *ret_value)
{
	return input_number(input_of(text), 1, CONFIG_MEMBERS_MAX, ret_value) == 0;
}

static int set_copies(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t copies)
{
	const struct config_fs *fs = config_fs_by_id(n->config, id);
	int r = cli_order(n, CMD_fs_set_copies, &(struct cmd_fs_set_copies){ id, (uint8_t)copies });

	if (r < 0)
		return r;
	printf("%s is set to %u %s%s\n", a->words[0], (unsigned)copies, copies == 1 ? "replica" : "replicas",
	       copies > config_nr_stores(n->config) ? " once there are enough nodes" : "");
	if (fs && fs->spread == SPREAD_ON && fs->copies != copies)
		fs_spread_tell_copies(fs, (unsigned)copies);
	fflush(stdout);
	return a->no_wait ? 0 : fs_wait_settled(n, id);
}

/* ---- rate ---- */

static bool parse_rate(const char *text, uint64_t *ret_value)
{
	struct text t = input_trim(input_of(text));

	*ret_value = input_is(t, "none") ? CONFIG_RATE_ANY : 0;
	return *ret_value || input_is(t, "default") || (input_rate(t, ret_value) == 0 && *ret_value >= RATE_MIN);
}

static int set_rate(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t rate)
{
	int r = cli_order(n, CMD_fs_set_rate, &(struct cmd_fs_set_rate){ id, rate });
	char size[UNITS_LEN];

	if (r < 0)
		return r;
	if (rate && rate != CONFIG_RATE_ANY)
		printf("%s: replicas are copied at up to %s a second\n", a->words[0], units_size(rate, size));
	else
		printf("%s: replicas are copied %s\n", a->words[0], rate ? "without a rate limit" : "at the default rate");
	return 0;
}

/* ---- all ---- */

static const struct setting {
	const char *prefix;
	bool (*parse)(const char *text, uint64_t *ret_value);
	int (*set)(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t value); /* an exit status, or an -errno to be explained */
} settings[] = {
	{ "ack=", parse_ack, set_ack },
	{ "copies=", parse_copies, set_copies },
	{ "rate=", parse_rate, set_rate },
	{ "spread=", spread_mode_parse, fs_spread_set },
	{ "spread-after=", fs_spread_after_parse, fs_spread_after_set },
	{ "tier=", fs_tier_parse, fs_tier_set },
	{ "cold-after=", fs_cold_after_parse, fs_cold_after_set },
	{ 0 },
};

static const struct setting *parse_setting(const char *text, uint64_t *ret_value)
{
	for (const struct setting *s = settings; s->prefix; s++)
		if (!strncmp(text, s->prefix, strlen(s->prefix)))
			return s->parse(text + strlen(s->prefix), ret_value) ? s : NULL;
	return NULL;
}

bool fs_setting_is_good(const char *text)
{
	uint64_t value;

	return parse_setting(text, &value);
}

int fs_set(struct cli_node *n, const struct fs_args *a)
{
	const struct config_fs *fs = fs_find_own(n, a->words[0]);
	uint32_t id = fs ? fs->id : 0;
	int r = !fs;

	for (unsigned i = 1; !r && i < a->nr_words; i++) {
		uint64_t value = 0;
		const struct setting *s = parse_setting(a->words[i], &value);

		r = s->set(n, a, id, value);
	}
	if (r < 0)
		cli_explain("fs", n, r);
	return r != 0;
}
