/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/fs/fs_spread.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cli/lib/spread_mode.h"
#include "cli/lib/units.h"
#include "cluster/config/config_spread.h"
#include "cluster/config/config_tier.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum { VOLUMES_MS = 10000 };

/* ---- progress ---- */

static void print_progress(const struct config_fs *fs, const struct data_report *data)
{
	const struct data_account *a = &data->account;
	char size[UNITS_LEN];

	if (a->volumes.bytes || fs->spread == SPREAD_ON)
		printf("; %s on data volumes", units_size(a->volumes.bytes, size));
	if (a->volumes.leaving && fs->spread == SPREAD_ON)
		printf(", of which %s is still stored by former settings",
		       units_size(a->volumes.leaving, size));
	else if (a->volumes.leaving)
		printf(", returning");
	if (data->waiting && fs->spread == SPREAD_ON)
		printf("; at most %s to go", units_size(data->waiting, size));
	if (a->unserved)
		printf("; %s NOT SERVED (see cfs status)", units_size(a->unserved, size));
	if (a->missing)
		printf("; %s LOST", units_size(a->missing, size));
	if (data->move_error)
		printf("; the last move failed: %s", strerror(data->move_error));
}

static void print_state(const struct config *c, const struct config_fs *fs,
			const struct data_report *data)
{
	char time[UNITS_LEN];

	printf("%s", spread_mode_name(fs->spread));
	if (fs->spread == SPREAD_ON)
		printf(", after %s", units_time(fs->spread_after_s ?: CONFIG_SPREAD_AFTER_S, time));
	else if (config_fs_awaits_spread(fs))
		printf(": off until there are more disks than replicas");
	else if (fs->spread == SPREAD_AUTO)
		printf(": off, because %s",
		       fs->chosen ? "its nodes were chosen" : "it has one replica");
	if (fs->spread == SPREAD_ON && !config_nr_volumes(c, config_fs_pool(fs)))
		printf("; waits for %u nodes that are up and have space: free 100 MiB or add a "
		       "disk on a full one",
		       fs->copies);
	if (!data->err)
		print_progress(fs, data);
	putchar('\n');
}

static void print_tier(const struct config_fs *fs, const struct config_tier *t,
		       const struct data_report *data)
{
	const struct data_sum sum = data_account_at(&data->account, t->id | PLACE_TIER);
	char text[UNITS_LEN];

	if (t->id != fs->tier && !sum.bytes)
		return;
	printf("tier     %s", t->name);
	if (t->id == fs->tier)
		printf(", after %s without use",
		       units_time(fs->cold_after_s ?: CONFIG_COLD_AFTER_S, text));
	if (!data->err)
		printf("; %s there%s", units_size(sum.bytes, text), sum.leaving ? ", leaving" : "");
	putchar('\n');
}

void fs_spread_show(const struct config *c, const struct config_fs *fs,
		    const struct data_report *data)
{
	if (fs->is_data)
		return;
	printf("spread   ");
	print_state(c, fs, data);
	for (size_t i = 0; i < c->nr_tiers; i++)
		print_tier(fs, &c->tiers[i], data);
}

void fs_spread_tell(const struct cli_node *n, const struct config_fs *fs)
{
	DATA_REPORT(data);

	data_report_ask(n, fs, &data);
	printf("%s: spreading is ", fs->name);
	print_state(n->config, fs, &data);
}

void fs_spread_add_settings(const struct config_fs *fs, json_t *row)
{
	json_object_update_new(row, json_pack("{ss sI}", "spread", spread_mode_name(fs->spread),
					      "spread_after_seconds",
					      (json_int_t)(fs->spread_after_s ?:
								   CONFIG_SPREAD_AFTER_S)));
}

void fs_spread_add_progress(const struct data_report *data, json_t *row)
{
	const struct data_account *a = &data->account;

	if (data->err)
		return;
	json_object_set_new(row, "spreading",
			    json_pack("{sI sI sI sI sI sb ss?}", "bytes",
				      (json_int_t)a->volumes.bytes, "waiting",
				      (json_int_t)data->waiting, "leaving",
				      (json_int_t)a->volumes.leaving, "lost",
				      (json_int_t)a->missing, "unserved", (json_int_t)a->unserved,
				      "busy", data->is_busy, "error",
				      data->move_error ? strerror(data->move_error) : NULL));
}

/* ---- settings ---- */

bool fs_spread_has_level(const struct config *c)
{
	if (c->level < CONFIG_SPREAD_LEVEL)
		print_error("cfs fs: spreading needs cluster level %d, and the cluster is at level "
			    "%u: run cfs upgrade\n",
			    CONFIG_SPREAD_LEVEL, c->level);
	return c->level >= CONFIG_SPREAD_LEVEL;
}

static bool has_volumes(const struct config *c, const struct config_fs *fs)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (config_fs_spreads_to(fs, &c->fs[i]) &&
		    c->fs[i].nr_in_sync < MIN(c->fs[i].nr_members, fs->copies))
			return false;
	return fs->spread != SPREAD_ON || config_nr_volumes(c, config_fs_pool(fs));
}

void fs_spread_await_volumes(struct cli_node *n, uint32_t id)
{
	for (int ms = 0; ms < VOLUMES_MS && fs_refresh(n) == 0; ms += FS_LOOK_MS) {
		const struct config_fs *fs = config_fs_by_id(n->config, id);

		if (!fs || has_volumes(n->config, fs))
			return;
		fs_pause();
	}
}

static void warn_of_one_replica(const char *name)
{
	print_error("cfs fs: warning: %s spreads with one replica, so the loss of any disk damages "
		    "most of its large files\n",
		    name);
}

int fs_spread_set(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t mode)
{
	(void)a;
	if (n->config->level < CONFIG_SPREAD_LEVEL)
		return 0;
	return cli_order(n, CMD_fs_set_spread, &(struct cmd_fs_set_spread){ id, (uint8_t)mode });
}

/* A creation that was cut short leaves a filesystem without path or files, and with spread=off. */
static bool is_half_made(const struct cli_node *n, const struct config_fs *fs)
{
	_cleanup_free_ struct msg_fs_stat_rep *st = fs_ask_stat(n, fs->server, fs->id);

	return fs->spread == SPREAD_OFF && strcmp(fs->parent, CONFIG_NO_PARENT) != 0 && st &&
	       st->usage.files == 1;
}

static bool choose_mode(const struct cli_node *n, const struct fs_args *a, uint8_t *ret_mode)
{
	const struct config_fs *old = config_fs_by_name(n->config, a->words[0]);
	uint64_t mode = old ? old->spread : SPREAD_OFF;

	/* A filesystem that is only attached again keeps its setting. */
	if (!a->spread && n->config->level >= CONFIG_SPREAD_LEVEL && (!old || is_half_made(n, old)))
		return spread_mode_default("fs", ret_mode);
	if (a->spread && spread_mode_parse(a->spread, &mode) && mode != SPREAD_OFF &&
	    !fs_spread_has_level(n->config))
		return false;
	*ret_mode = (uint8_t)mode;
	return true;
}

bool fs_spread_choose(const struct cli_node *n, const struct fs_args *a, unsigned copies,
		      uint8_t *ret_mode)
{
	if (!choose_mode(n, a, ret_mode))
		return false;
	if (*ret_mode == SPREAD_ON && copies == 1)
		warn_of_one_replica(a->words[0]);
	return true;
}

/* auto turns into on by itself. */
bool fs_spread_differs(const struct fs_args *a, const struct config_fs *fs)
{
	uint64_t mode;

	return a->spread && spread_mode_parse(a->spread, &mode) && mode != fs->spread &&
	       (mode != SPREAD_AUTO || fs->spread != SPREAD_ON);
}

void fs_spread_check_copies(const struct config_fs *fs)
{
	if (fs->spread == SPREAD_ON && fs->copies == 1)
		warn_of_one_replica(fs->name);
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

	r = cli_order(n, CMD_fs_set_spread_after,
		      &(struct cmd_fs_set_spread_after){ id, (uint32_t)seconds });
	if (r < 0)
		return r;
	printf("%s: with spread=on, data leaves its own replicas %s after the last write\n",
	       a->words[0], units_time(seconds ?: CONFIG_SPREAD_AFTER_S, time));
	return 0;
}
