/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/fs/fs_spread.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/param.h>

#include "cli/lib/spread_mode.h"
#include "cli/lib/units.h"
#include "cluster/config/config_spread.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/input.h"
#include "fs/objects/object.h"

enum { VOLUMES_MS = 10000, SHOW_MS = 1000, STUCK_MS = 30000 };

/* ---- progress ---- */

struct progress {
	uint64_t bytes; /* on data volumes */
	uint64_t leaving; /* of those, where the settings do not want them */
	uint64_t lost; /* on data volumes that were destroyed */
	uint64_t unserved; /* on data volumes that have no server */
	uint64_t waiting;
	unsigned pools;
	int error;
	bool is_busy, is_current;
};

static void count_place(const struct config *c, const struct config_fs *fs,
			const struct wire_place_usage *u, struct progress *p)
{
	const struct config_fs *volume = config_fs_by_id(c, u->place);

	if (u->place & PLACE_TIER || !u->bytes)
		return;
	if (config_fs_was_destroyed(c, u->place))
		p->lost += u->bytes;
	else
		p->bytes += u->bytes;
	if (volume) {
		p->unserved += node_is_up(c, volume->server) ? 0 : u->bytes;
		p->pools |= 1u << volume->copies;
		p->leaving += config_fs_spreads_to(fs, volume) ? 0 : u->bytes;
	}
}

static bool ask_progress(const struct cli_node *n, const struct config_fs *fs,
			 struct progress *ret_progress)
{
	const struct msg_spread_stat_req req = { fs->id, fs->epoch };
	_cleanup_free_ struct msg_spread_stat_rep *rep = NULL;
	struct wire_place_usage u;
	struct wire_reader r;

	if (fs->is_data || (!n->config->nr_volumes_made && fs->spread != SPREAD_ON)) {
		*ret_progress = (struct progress){ .is_current = true };
		return true;
	}
	if (!node_is_up(n->config, fs->server) ||
	    cli_ask_node(n, config_node_by_id(n->config, fs->server), PORT_FILES, MSG_spread_stat,
			 &req, FS_ASK_MS, &rep) < 0)
		return false;
	*ret_progress = (struct progress){ .waiting = rep->waiting,
					   .error = (int)rep->error,
					   .is_busy = rep->is_busy,
					   .is_current = rep->version >= n->config->version };
	r = wire_reader_of(&rep->places);
	while (r.p != r.end && wire_get_place_usage(&r, &u) == 0)
		count_place(n->config, fs, &u, ret_progress);
	return true;
}

unsigned fs_spread_pools(const struct cli_node *n, const struct config_fs *fs)
{
	struct progress p;

	return ask_progress(n, fs, &p) ? p.pools : UINT_MAX;
}

static void print_progress(const struct config_fs *fs, const struct progress *p)
{
	char size[UNITS_LEN];

	if (p->bytes || fs->spread == SPREAD_ON)
		printf("; %s on data volumes", units_size(p->bytes, size));
	if (p->leaving && fs->spread == SPREAD_ON)
		printf(", of which %s still has another number of replicas",
		       units_size(p->leaving, size));
	else if (p->leaving)
		printf(", returning");
	if (p->waiting && fs->spread == SPREAD_ON)
		printf("; at most %s to go", units_size(p->waiting, size));
	if (p->unserved)
		printf("; %s NOT SERVED (see cfs status)", units_size(p->unserved, size));
	if (p->lost)
		printf("; %s LOST with destroyed data volumes", units_size(p->lost, size));
	if (p->error)
		printf("; the last move failed: %s", strerror(p->error));
}

static void print_state(const struct cli_node *n, const struct config_fs *fs)
{
	char time[UNITS_LEN];
	struct progress p;

	printf("%s", spread_mode_name(fs->spread));
	if (fs->spread == SPREAD_ON)
		printf(", after %s", units_time(fs->spread_after_s ?: CONFIG_SPREAD_AFTER_S, time));
	else if (config_fs_awaits_spread(fs))
		printf(": off until there are more disks than replicas");
	else if (fs->spread == SPREAD_AUTO)
		printf(": off, because %s",
		       fs->chosen ? "its nodes were chosen" : "it has one replica");
	if (fs->spread == SPREAD_ON && !config_nr_volumes(n->config, fs->copies))
		printf("; waits for %u nodes that are up and have space: free 100 MiB or add a "
		       "disk on a full one",
		       fs->copies);
	if (ask_progress(n, fs, &p))
		print_progress(fs, &p);
	putchar('\n');
}

void fs_spread_show(const struct cli_node *n, const struct config_fs *fs)
{
	if (fs->is_data)
		return;
	printf("spread   ");
	print_state(n, fs);
}

void fs_spread_add_settings(const struct config_fs *fs, json_t *row)
{
	json_object_update_new(row, json_pack("{ss sI}", "spread", spread_mode_name(fs->spread),
					      "spread_after_seconds",
					      (json_int_t)(fs->spread_after_s ?:
								   CONFIG_SPREAD_AFTER_S)));
}

void fs_spread_add_progress(const struct cli_node *n, const struct config_fs *fs, json_t *row)
{
	struct progress p;

	if (ask_progress(n, fs, &p))
		json_object_set_new(row, "spreading",
				    json_pack("{sI sI sI sI sI sb ss?}", "bytes",
					      (json_int_t)p.bytes, "waiting", (json_int_t)p.waiting,
					      "leaving", (json_int_t)p.leaving, "lost",
					      (json_int_t)p.lost, "unserved",
					      (json_int_t)p.unserved, "busy", p.is_busy, "error",
					      p.error ? strerror(p.error) : NULL));
}

/* ---- settings ---- */

static bool has_level(const struct config *c)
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

/* Returns the exit status. */
static int await_return(struct cli_node *n, const char *name, uint32_t id)
{
	uint64_t left = UINT64_MAX, moved_ms = monotonic_ms();
	char size[UNITS_LEN];

	for (;; poll(NULL, 0, SHOW_MS)) {
		const bool has_quorum = fs_refresh(n) == 0;
		const struct config_fs *fs = config_fs_by_id(n->config, id);
		struct progress p = { .bytes = left, .error = ETIMEDOUT };

		if (has_quorum && (!fs || fs->spread == SPREAD_ON)) {
			print_error("cfs fs: another command has destroyed %s, or lets it spread\n",
				    name);
			return 1;
		}
		if (has_quorum && ask_progress(n, fs, &p) && p.is_current && !p.bytes)
			return 0;
		if (p.bytes != left) {
			printf("%s: %s still on data volumes\n", name, units_size(p.bytes, size));
			fflush(stdout);
			left = p.bytes;
			moved_ms = monotonic_ms();
		} else if (p.error && monotonic_ms() > moved_ms + STUCK_MS) {
			print_error("cfs fs: the data of %s does not return: %s. Its server keeps "
				    "trying: see cfs status, or set spread=on again\n",
				    name, strerror(p.error));
			return 1;
		}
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
	const struct config_fs *fs;
	int r;

	if (n->config->level < CONFIG_SPREAD_LEVEL && mode == SPREAD_OFF)
		return 0;
	if (!has_level(n->config))
		return 1;
	r = cli_order(n, CMD_fs_set_spread, &(struct cmd_fs_set_spread){ id, (uint8_t)mode });
	if (!r && mode == SPREAD_ON && !a->no_wait)
		await_volumes(n, id);
	if (!r && mode == SPREAD_OFF && !a->no_wait)
		r = await_return(n, a->words[0], id);
	r = r ?: fs_refresh(n);
	fs = config_fs_by_id(n->config, id);
	if (r || !fs)
		return r;
	if (mode == SPREAD_ON && fs->copies == 1)
		warn_of_one_replica(fs->name);
	printf("%s: spreading is ", fs->name);
	print_state(n, fs);
	return 0;
}

static bool choose_mode(const struct cli_node *n, const struct fs_args *a, uint8_t *ret_mode)
{
	uint64_t mode = SPREAD_OFF;

	/* A filesystem that is only attached again keeps its setting. */
	if (!a->spread && n->config->level >= CONFIG_SPREAD_LEVEL &&
	    !config_fs_by_name(n->config, a->words[0]))
		return spread_mode_default("fs", ret_mode);
	if (a->spread && spread_mode_parse(a->spread, &mode) && mode != SPREAD_OFF &&
	    !has_level(n->config))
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

void fs_spread_tell_copies(const struct config_fs *fs, unsigned copies)
{
	printf("Its spread data follows in the background: cfs fs show %s has the progress\n",
	       fs->name);
	if (copies == 1)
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
