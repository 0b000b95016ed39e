/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs tier list. */
#include <stdio.h>
#include <string.h>

#include "cli/lib/units.h"
#include "cli/status/tiers.h"
#include "cli/tier/tier.h"
#include "common/escape.h"

void tier_print_effect(const struct config *c, const struct config_fs *fs)
{
	const struct config_tier *t = config_tier_by_id(c, fs->tier);
	char time[UNITS_LEN];

	if (!t)
		printf("%s: all data stays in the cluster, or returns to it\n", fs->name);
	else if (t->is_read_only)
		printf("%s: nothing moves to %s until you run cfs tier set %s --claim\n", fs->name,
		       t->name, t->name);
	else if (fs->spread != SPREAD_ON)
		printf("%s: nothing moves to %s until you run cfs fs set %s spread=on\n", fs->name,
		       t->name, fs->name);
	else
		printf("%s: large files move to %s after %s without use\n", fs->name, t->name,
		       units_time(fs->cold_after_s ?: CONFIG_COLD_AFTER_S, time));
}

void tier_print_grace(const struct config_tier *t)
{
	char time[UNITS_LEN];

	if (config_tier_grace_s(t))
		printf("%s: unneeded objects stay for a grace time of %s, so backups up to that "
		       "age remain whole\n",
		       t->name, units_time(config_tier_grace_s(t), time));
	else
		printf("%s: the grace time is 0, so backups of state directories lose the objects "
		       "that this cluster stops needing\n",
		       t->name);
}

static const char *state_of(const struct config_tier *t, bool has_problem)
{
	if (t->removal)
		return "emptying";
	if (t->is_read_only)
		return "read-only";
	return has_problem ? "failing" : "ok";
}

static json_t *describe(const struct config *c, const struct config_tier *t,
			const struct tier_usage *u, json_t *problem)
{
	json_t *filesystems = json_array();
	char folder[TIER_FOLDER_MAX];

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		const json_int_t cold_after = fs->cold_after_s ?: CONFIG_COLD_AFTER_S;

		if (fs->tier == t->id)
			json_array_append_new(filesystems,
					      json_pack("{so sI}", "name", json_string(fs->name),
							"cold_after", cold_after));
	}
	return json_pack("{ss ss sO? so ss ss sb sI sI sb so sI sb}", "name", t->name, "state",
			 state_of(t, problem), "problem", problem, "url",
			 json_sprintf("s3://%s/%s", t->bucket, config_tier_folder(t, folder)),
			 "endpoint", t->access.endpoint, "region", t->access.region, "default",
			 t->is_default, "bytes", (json_int_t)u->bytes, "garbage",
			 (json_int_t)u->garbage, "complete", !u->unknown, "filesystems",
			 filesystems, "grace", (json_int_t)config_tier_grace_s(t), "compress",
			 t->compresses);
}

static void print_table(const json_t *tiers)
{
	const int width = field_width(tiers, "name", "NAME");
	char size[UNITS_LEN];
	const json_t *t;
	size_t i;

	printf("%-*s  %-9s  %10s  %-7s  %s\n", width, "NAME", "STATE", "USED", "DEFAULT", "PLACE");
	json_array_foreach(tiers, i, t)
		printf("%-*s  %-9s  %10s  %-7s  %s at %s\n", width, field_text(t, "name"),
		       field_text(t, "state"), units_size(field_count(t, "bytes"), size),
		       json_is_true(json_object_get(t, "default")) ? "yes" : "no",
		       field_text(t, "url"), field_text(t, "endpoint"));
}

static void print_users(const struct config *c, const struct config_tier *only)
{
	const char *gap = "\n";

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		if (!fs->tier || (only && fs->tier != only->id))
			continue;
		fputs(gap, stdout);
		tier_print_effect(c, fs);
		gap = "";
	}
}

static void print_garbage(const struct config_tier *t, const struct tier_usage *u)
{
	char size[UNITS_LEN];

	tier_print_grace(t);
	if (u->garbage)
		printf("%s: %s of unneeded objects are still in the bucket\n", t->name,
		       units_size(u->garbage, size));
}

int tier_list(const struct cli_node *n, const struct tier_args *a)
{
	const struct config *c = n->config;
	const struct config_tier *only = a->name ? tier_find("tier", c, a->name) : NULL;
	json_auto_t *tiers = json_array(), *problems = NULL;
	struct tier_usage usages[CONFIG_TIERS_MAX];

	if (a->name && !only)
		return 1;
	problems = tiers_ask_problems(n, c, NULL);
	tier_ask_usages(n, 0, usages);
	for (size_t i = 0; i < c->nr_tiers; i++) {
		const struct config_tier *t = &c->tiers[i];

		if (only && t != only)
			json_object_del(problems, t->name);
		else
			json_array_append_new(tiers, describe(c, t, &usages[i],
							      json_object_get(problems, t->name)));
	}
	if (a->json) {
		cli_print_json(json_incref(only ? json_array_get(tiers, 0) : tiers));
	} else if (!c->nr_tiers) {
		puts("There are no tiers: see cfs tier add --help");
	} else {
		print_table(tiers);
		print_users(c, only);
		if (only)
			print_garbage(only, &usages[only - c->tiers]);
		tiers_print_problems(problems);
	}
	if (usages[0].unknown)
		print_error("cfs tier: the filesystem %s is not counted: see cfs status\n",
			    usages[0].unknown->name);
	return 0;
}
