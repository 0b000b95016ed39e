/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs upgrade: raises the cluster's level once no old program runs any more. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/cluster/upgrade_check.h"
#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/lib/quantity.h"
#include "cli/lib/units.h"
#include "cli/status/upgrade_rest.h"
#include "common/clock.h"
#include "common/escape.h"
#include "wire/level_version.h"

enum { CONFIG_MS = 4000, AGAIN_US = 1000000, SPREAD_MS = 10000, SPREAD_AGAIN_US = 50000 };
enum { OPT_FORCE = 0x100, OPT_WAIT };

struct upgrade {
	bool dry_run, json, force;
	unsigned target;
	uint64_t wait_s; /* UINT64_MAX: without a limit */

	struct cli_node node;
	const struct config *config;
	struct versions versions;
	json_t *obstacles;
	struct upgrade_rest rest;
	bool raised;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct upgrade *u = state->input;

	switch (key) {
	case 'l':
		u->target = (unsigned)quantity_number(state, "--level", arg, LEVEL_FIRST,
						      LEVEL_NEWEST);
		return 0;
	case OPT_WAIT:
		u->wait_s = UINT64_MAX;
		if (arg && units_parse_time(arg, &u->wait_s) < 0)
			usage_error(state, "--wait takes a time such as 90s, 30m or 2h, not '%s'",
				    arg);
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

/* Asks for the configuration, then each node. -EHOSTUNREACH: there is no quorum. */
static int survey(struct upgrade *u)
{
	int r;

	versions_release(&u->versions);
	r = cli_ask_config(&u->node, CONFIG_MS, &u->config, NULL);
	if (r <= 0)
		return r < 0 ? r : -EHOSTUNREACH;
	return versions_ask_programs(&u->node, u->config, u->target, &u->versions);
}

static void print_obstacles(FILE *to, const json_t *obstacles)
{
	for (size_t i = 0; i < json_array_size(obstacles); i++) {
		const json_t *o = json_array_get(obstacles, i);

		fprintf(to, "  %s: %s: %s\n", field_text(o, "node"), field_text(o, "problem"),
			field_text(o, "remedy"));
	}
}

static bool is_at_target(const struct upgrade *u)
{
	return u->config->level >= u->target;
}

static bool is_ready(const struct upgrade *u)
{
	return is_at_target(u) || !json_array_size(u->obstacles) ||
	       (u->force && upgrade_can_be_forced(&u->versions, u->target));
}

/* Fills u->obstacles. With MAY_WAIT it prints them whenever they have changed. */
static int check(struct upgrade *u, bool may_wait)
{
	int r = survey(u);
	json_t *found = r < 0 ? NULL : upgrade_obstacles(&u->versions, u->target);
	bool is_news = !json_equal(found, u->obstacles);

	if (!found)
		return r < 0 ? r : -ENOMEM;
	json_decref(u->obstacles);
	u->obstacles = found;
	if (may_wait && is_news && !is_ready(u)) {
		fprintf(stderr, "cfs upgrade: waiting for:\n");
		print_obstacles(stderr, found);
	}
	return 0;
}

/* Nodes restart while the command waits, so an error counts only when the time is over. */
static int await_readiness(struct upgrade *u)
{
	uint64_t start_ms = monotonic_ms();
	int last = 0;

	for (;;) {
		bool may_wait = (monotonic_ms() - start_ms) / 1000 < u->wait_s;
		int r = check(u, may_wait);

		if (!may_wait || (!r && is_ready(u)))
			return r;
		if (r < 0 && r != last)
			cli_explain("upgrade", &u->node, r);
		last = r;
		usleep(AGAIN_US);
	}
}

static bool all_know_the_level(const struct versions *v, unsigned level)
{
	for (size_t i = 0; i < v->config->nr_nodes; i++)
		if (v->nodes[i].level && v->nodes[i].cluster_level < level)
			return false;
	return v->config->level >= level;
}

static int raise_level(struct upgrade *u)
{
	int r = cli_order(&u->node, CMD_level_raise,
			  &(struct cmd_level_raise){ (uint8_t)u->target });
	uint64_t until_ms = monotonic_ms() + SPREAD_MS;

	if (r == -EPERM) {
		print_error("cfs upgrade: a node has just gone back to an older version: see cfs "
			    "status\n");
	} else if (r < 0) {
		cli_explain("upgrade", &u->node, r);
		print_error(
			"cfs upgrade: the level may still be raised: do not downgrade a node, and "
			"run cfs upgrade again\n");
	}
	if (r < 0)
		return r;
	u->raised = true;
	/* A node answers only after it has saved the level, which keeps an old cfsd from starting.
	 */
	while ((survey(u) < 0 || !all_know_the_level(&u->versions, u->target)) &&
	       monotonic_ms() < until_ms)
		usleep(SPREAD_AGAIN_US);
	return 0;
}

static void print_json(const struct upgrade *u)
{
	json_t *all = json_pack("{s:i, s:i, s:b, s:b, s:O}", "level",
				(int)(u->raised ? u->target : u->config->level), "target_level",
				(int)u->target, "ready", u->raised || is_ready(u), "raised",
				u->raised, "obstacles", u->obstacles);

	upgrade_rest_add_json(&u->rest, all);
	cli_print_json(all);
}

static void print_words(const struct upgrade *u)
{
	const char *name = u->config->name;

	if (u->raised) {
		printf("cluster %s is raised to level %u; versions of CFS before %s cannot run in "
		       "it any more\n",
		       name, u->target, level_version(u->target));
	} else if (is_at_target(u)) {
		printf("cluster %s is at level %u already%s\n", name, u->target,
		       u->target == LEVEL_NEWEST ? ", the highest of this version" : "");
	} else if (is_ready(u)) {
		printf("cluster %s can be raised from level %u to %u; nothing was changed\n", name,
		       u->config->level, u->target);
	} else {
		print_error(
			"cfs upgrade: cluster %s stays at level %u, because these may not support "
			"level %u:\n",
			name, u->config->level, u->target);
		print_obstacles(stderr, u->obstacles);
		return;
	}
	if (json_array_size(u->obstacles))
		printf("At level %u the cluster refuses these while they are old:\n", u->target);
	print_obstacles(stdout, u->obstacles);
	if (u->raised)
		upgrade_rest_print(&u->rest, SIZE_MAX);
}

static int upgrade(struct upgrade *u)
{
	int r = await_readiness(u);

	if (r < 0) {
		cli_explain("upgrade", &u->node, r);
		return 1;
	}
	if (u->config->level > u->target) {
		print_error(
			"cfs upgrade: cluster %s is at level %u, and a level cannot be lowered: "
			"for level %u, make a new cluster with cfs up --level\n",
			u->config->name, u->config->level, u->target);
		return 1;
	}
	if (is_ready(u) && !is_at_target(u) && !u->dry_run && raise_level(u) < 0)
		return 1;
	/* The last survey after a raise may have failed. The result is only advice. */
	if (u->versions.nodes)
		upgrade_rest_ask(&u->node, &u->versions, &u->rest);
	(u->json ? print_json : print_words)(u);
	return !u->raised && !is_ready(u);
}

int cmd_upgrade(int argc, char **argv)
{
	struct upgrade u = { .target = LEVEL_NEWEST };
	const struct cli_option options[] = {
		{ "dry-run", 'n', NULL, 0, "Check only, and leave the level as it is",
		  .flag = &u.dry_run },
		{ "level", 'l', "N", 0, "Raise it only to level N [the highest of this version]",
		  0 },
		{ "wait", OPT_WAIT, "TIME", OPTION_ARG_OPTIONAL,
		  "Wait until nothing is in the way, for TIME at most", 0 },
		{ "force", OPT_FORCE, NULL, 0,
		  "Go on although nodes are down, or mounts and jobs run old programs",
		  .flag = &u.force },
		{ "json", 'j', NULL, 0, "As JSON", .flag = &u.json },
		{ 0 },
	};
	int status;

	cli_parse(
		argc, argv, options, parse,
		"Finishes an upgrade by raising the cluster's level.\v"
		"Run it once, after the new version is installed on all nodes. It refuses while a "
		"node is down, or a node, mount or job runs an old program, and names these. "
		"Afterwards no node can go back to the old version.",
		&u);
	if (cli_node_load("upgrade", &u.node) < 0)
		return 1;
	status = upgrade(&u);
	json_decref(u.obstacles);
	upgrade_rest_release(&u.rest);
	versions_release(&u.versions);
	config_unref(u.config);
	cli_node_release(&u.node);
	return status;
}
