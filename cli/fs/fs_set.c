/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs fs set. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/fs/fs.h"
#include "cli/fs/fs_spread.h"
#include "cli/fs/fs_storage.h"
#include "cli/lib/args.h"
#include "cli/lib/spread_mode.h"
#include "cli/lib/units.h"
#include "cli/status/fit.h"
#include "cli/tier/tier.h"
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
	(void)a;
	return cli_order(n, CMD_fs_set_ack, &(struct cmd_fs_set_ack){ id, (uint8_t)copies });
}

static int confirm_ack(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t copies)
{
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
	int r = cli_order(n, CMD_fs_set_copies, &(struct cmd_fs_set_copies){ id, (uint8_t)copies });

	if (r < 0)
		return r;
	printf("%s is set to %u %s%s\n", a->words[0], (unsigned)copies, copies == 1 ? "replica" : "replicas",
	       copies > config_nr_stores(n->config) ? " once there are enough nodes" : "");
	return 0;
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

/* ---- tier and cold-after ---- */

static bool parse_tier(const char *text, uint64_t *ret_unused)
{
	*ret_unused = 0;
	return *text && !strchr(text, ' ');
}

static bool parse_cold_after(const char *text, uint64_t *ret_s)
{
	return units_parse_time(text, ret_s) == 0;
}

/* ---- all ---- */

/* The settings take effect in this order, however they are typed: the rate before the copying that it limits. */
enum { SET_RATE, SET_ACK, SET_SPREAD_AFTER, SET_COPIES, SET_SPREAD, SET_TIER, SET_COLD_AFTER, SET_STORAGE,
       NR_SETTINGS = SET_STORAGE + NR_STORAGE_SETTINGS };

static const struct setting {
	const char *prefix;
	bool (*parse)(const char *text, uint64_t *ret_value);
	int (*set)(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t value); /* 0 or -errno; NULL: send_orders() does it */
} settings[NR_SETTINGS] = {
	[SET_RATE] = { "rate=", parse_rate, set_rate },
	[SET_ACK] = { "ack=", parse_ack, set_ack },
	[SET_SPREAD_AFTER] = { "spread-after=", fs_spread_after_parse, fs_spread_after_set },
	[SET_COPIES] = { "copies=", parse_copies, set_copies },
	[SET_SPREAD] = { "spread=", spread_mode_parse, fs_spread_set },
	[SET_TIER] = { "tier=", parse_tier },
	[SET_COLD_AFTER] = { "cold-after=", parse_cold_after },
	[SET_STORAGE + STORAGE_CLASS] = { "class=", fs_storage_parse_class },
	[SET_STORAGE + STORAGE_DATA_CLASS] = { "data-class=", fs_storage_parse_class },
	[SET_STORAGE + STORAGE_PACK] = { "pack=", fs_storage_parse_pack },
	[SET_STORAGE + STORAGE_CODE] = { "code=", fs_storage_parse_code },
	[SET_STORAGE + STORAGE_PACK_AFTER] = { "pack-after=", fs_spread_after_parse },
	[SET_STORAGE + STORAGE_CODE_AFTER] = { "code-after=", fs_spread_after_parse },
};

struct change {
	struct config_fs before, after; /* The second has only copies, spread and storage changed. */
	unsigned given_storage;
	const char *given[NR_SETTINGS]; /* the text of the value, or NULL */
	uint64_t values[NR_SETTINGS];
};

static bool parse_setting(const char *text, struct change *c)
{
	for (size_t i = 0; i < NR_SETTINGS; i++) {
		if (!settings[i].prefix || strncmp(text, settings[i].prefix, strlen(settings[i].prefix)))
			continue;
		c->given[i] = text + strlen(settings[i].prefix);
		return settings[i].parse(c->given[i], &c->values[i]);
	}
	return false;
}

bool fs_setting_is_good(const char *text)
{
	return parse_setting(text, &(struct change){ 0 });
}

static void tell_times(const struct change *c)
{
	for (size_t i = 0; i < NR_SETTINGS; i++)
		if (c->given[i] && (settings[i].parse == fs_spread_after_parse || settings[i].parse == parse_cold_after))
			cli_tell_seconds("fs", settings[i].prefix, c->given[i]);
}

static bool concerns_tier(const struct change *c)
{
	return c->given[SET_TIER] || c->given[SET_COLD_AFTER];
}

static bool check_storage(const struct config *config, struct change *c)
{
	c->after = c->before;
	if (c->given[SET_COPIES])
		c->after.copies = (uint8_t)c->values[SET_COPIES];
	if (c->given[SET_SPREAD])
		c->after.spread = (uint8_t)c->values[SET_SPREAD];
	for (unsigned i = 0; i < NR_STORAGE_SETTINGS; i++) {
		if (!c->given[SET_STORAGE + i])
			continue;
		c->after.storage[i] = (uint32_t)c->values[SET_STORAGE + i];
		c->given_storage |= 1U << i;
	}
	return fs_storage_check(config, &c->after, c->given_storage);
}

/* Finds the tier. A setting that cannot work is refused before any other takes effect. */
static bool check_change(const struct config *config, struct change *c)
{
	const char *name = c->given[SET_TIER];

	if ((c->given[SET_SPREAD_AFTER] || c->values[SET_SPREAD] != SPREAD_OFF) && !fs_spread_has_level(config))
		return false;
	if (!name) {
		c->values[SET_TIER] = c->before.tier;
	} else if (!input_is(input_of(name), "none")) {
		const struct config_tier *t = tier_find("fs", config, name);

		if (!t)
			return false;
		c->values[SET_TIER] = t->id;
	}
	if (c->values[SET_COLD_AFTER] && !c->values[SET_TIER]) {
		print_error("cfs fs: cold-after needs a tier: add tier=NAME\n");
		return false;
	}
	return check_storage(config, c);
}

static bool fits(const struct cli_node *n, const struct change *c)
{
	static const uint8_t placing[] = { STORAGE_CLASS, STORAGE_DATA_CLASS, STORAGE_CODE };
	const struct config_fs *before = &c->before, *after = &c->after;
	bool moves_data = after->copies != before->copies || after->spread != before->spread || c->values[SET_TIER] != before->tier;
	FIT_CHANGE(change, n->config);

	for (size_t i = 0; i < sizeof(placing); i++) {
		moves_data |= after->storage[placing[i]] != before->storage[placing[i]];
		fit_change_apply(&change, CMD_fs_set_storage, &(struct cmd_fs_set_storage){ after->id, placing[i], after->storage[placing[i]] });
	}
	fit_change_apply(&change, CMD_fs_set_copies, &(struct cmd_fs_set_copies){ after->id, after->copies });
	fit_change_apply(&change, CMD_fs_set_spread, &(struct cmd_fs_set_spread){ after->id, after->spread });
	if (concerns_tier(c))
		fit_change_apply(&change, CMD_fs_set_tier, &(struct cmd_fs_set_tier){ after->id, (uint32_t)c->values[SET_TIER] });
	return !moves_data || fit_prepare("fs", n, &change);
}

static int send_orders(struct cli_node *n, const struct fs_args *a, const struct change *c)
{
	const struct cmd_fs_set_tier tier = { c->before.id, (uint32_t)c->values[SET_TIER], (uint32_t)c->values[SET_COLD_AFTER] };
	int r = fs_storage_set(n, &c->after, c->given_storage);

	for (size_t i = 0; !r && i < NR_SETTINGS; i++)
		if (c->given[i] && settings[i].set)
			r = settings[i].set(n, a, c->before.id, c->values[i]);
	return !r && concerns_tier(c) && n->config->nr_tiers ? cli_order(n, CMD_fs_set_tier, &tier) : r;
}

/* The node that answers may not have applied the orders yet. The leader turns auto into on by itself. */
static bool lacks_change(const struct placement *p, const struct config_fs *fs, const void *change)
{
	const struct change *c = change;
	const uint64_t *v = c->values;

	(void)p;
	if (fs->id != c->before.id)
		return false;
	for (unsigned i = 0; i < NR_STORAGE_SETTINGS; i++)
		if (c->given_storage >> i & 1 && fs->storage[i] != c->after.storage[i] &&
		    (i > STORAGE_DATA_CLASS || c->after.storage[i] != CLASS_AUTO))
			return true;
	return (c->given[SET_COPIES] && fs->copies != v[SET_COPIES]) || (c->given[SET_TIER] && fs->tier != v[SET_TIER]) ||
	       (v[SET_COLD_AFTER] && fs->cold_after_s != v[SET_COLD_AFTER]) ||
	       (c->given[SET_SPREAD] && fs->spread != v[SET_SPREAD] && (v[SET_SPREAD] != SPREAD_AUTO || fs->spread != SPREAD_ON));
}

static void tell_effects(const struct cli_node *n, const struct change *c)
{
	const struct config_fs *fs = config_fs_by_id(n->config, c->before.id);
	char time[UNITS_LEN];

	if (!fs)
		return;
	if (c->given[SET_SPREAD] || fs->spread != c->before.spread)
		fs_spread_tell(n, fs);
	if (concerns_tier(c) || (c->given[SET_SPREAD] && fs->tier))
		tier_print_effect(n->config, fs);
	if (c->before.cold_after_s && !fs->tier)
		printf("%s: cold-after=%s is removed with the tier\n", fs->name, units_time(c->before.cold_after_s, time));
	fs_storage_tell(n->config, fs, c->given_storage);
	fflush(stdout);
	if (c->given[SET_SPREAD] || fs->copies != c->before.copies)
		fs_spread_check_copies(fs);
}

int fs_set(struct cli_node *n, const struct fs_args *a)
{
	const struct config_fs *fs = fs_find_own(n, a->words[0]);
	struct change c = { 0 };
	int r;

	if (!fs)
		return 1;
	c.before = *fs;
	for (unsigned i = 1; i < a->nr_words; i++)
		parse_setting(a->words[i], &c);
	if (!check_change(n->config, &c) || !fits(n, &c))
		return 1;
	tell_times(&c);
	r = send_orders(n, a, &c);
	if (r < 0) {
		cli_explain("fs", n, r);
		return 1;
	}
	fs_wait(n, &(struct fs_wait){ lacks_change, &c, FS_ASK_MS });
	if (c.given[SET_SPREAD] && !a->no_wait)
		fs_spread_await_volumes(n, c.before.id);
	tell_effects(n, &c);
	if (c.given[SET_ACK] && confirm_ack(n, a, c.before.id, c.values[SET_ACK]))
		return 1;
	if (a->no_wait || !(c.given[SET_COPIES] || c.given[SET_SPREAD] || c.given[SET_TIER] || c.given_storage))
		return 0;
	if (c.given[SET_COPIES])
		fs_wait_settled(n, c.before.id);
	r = fs_data_wait(n, c.before.id, c.given[SET_COPIES]);
	if (!r && (c.given[SET_STORAGE + STORAGE_CLASS] || c.given[SET_STORAGE + STORAGE_DATA_CLASS]))
		r = fs_storage_await_classes(n, c.before.id, c.given_storage);
	return r;
}
