/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs saved: lists and removes the directories that cfs run --resume has left. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/lib/units.h"
#include "common/array.h"
#include "common/escape.h"
#include "migrate/resume/leftovers.h"

struct args {
	bool json, removes, is_forced;
	char **dirs;
	size_t nr_dirs;
	json_t *rows;
	bool has_failed;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	if (key == ARGP_KEY_END && a->is_forced && !a->removes)
		usage_error(state, "--force applies to a removal: add --remove");
	return key == ARGP_KEY_ARG ? -ARRAY_ADD(a->dirs, a->nr_dirs, arg) : ARGP_ERR_UNKNOWN;
}

/* A search removes only what no job will continue. To name a directory is to ask for more. */
static bool try_to_remove(struct args *a, const struct leftover *l)
{
	const bool is_wanted = l->state == LEFTOVER_ABANDONED ||
			       (l->is_named && l->state != LEFTOVER_RUNNING &&
				(l->state == LEFTOVER_STOPPED || a->is_forced));
	const int r = is_wanted ? leftover_remove(l->path) : l->is_named ? -EBUSY : 0;

	if (r == -EBUSY && (is_wanted || l->state == LEFTOVER_RUNNING))
		print_error("cfs saved: %s: its job is running: end that first\n", l->path);
	else if (r == -EBUSY)
		print_error("cfs saved: %s: %s job %s: cancel that job, or add --force\n", l->path,
			    l->state == LEFTOVER_WAITING ? "Slurm still has" :
							   "squeue does not tell whether Slurm has",
			    l->job);
	else if (r)
		print_error("cfs saved: cannot remove %s: %s\n", l->path, strerror(-r));
	a->has_failed |= r != 0;
	return is_wanted && !r;
}

static void take(void *ctx, const struct leftover *l)
{
	static const char *const states[] = { [LEFTOVER_RUNNING] = "running",
					      [LEFTOVER_WAITING] = "waiting",
					      [LEFTOVER_ABANDONED] = "abandoned",
					      [LEFTOVER_STOPPED] = "stopped",
					      [LEFTOVER_UNKNOWN] = "unknown" };
	struct args *a = ctx;
	const char *state = a->removes && try_to_remove(a, l) ? "removed" : states[l->state];
	char size[UNITS_LEN], date[UNITS_LEN];

	if (!a->json && !json_array_size(a->rows))
		printf("%-12s %-9s %10s  %-19s  %s\n", "JOB", "STATE", "SIZE", "SAVED",
		       "DIRECTORY");
	if (!a->json)
		printf("%-12s %-9s %10s  %-19s  %s\n", *l->job ? ESCAPED_PATH(l->job) : "-", state,
		       units_size(l->bytes, size),
		       l->saved ? units_date(l->saved, true, date) : "-", ESCAPED_PATH(l->path));
	json_array_append_new(a->rows,
			      json_pack("{ss ss? ss sI so}", "directory", ESCAPED_PATH(l->path),
					"job", *l->job ? ESCAPED_PATH(l->job) : NULL, "state",
					state, "bytes", (json_int_t)l->bytes, "saved",
					l->saved ? json_integer(l->saved) : json_null()));
}

int cmd_saved(int argc, char **argv)
{
	json_auto_t *rows = json_array();
	char here[] = ".";
	struct args a = { .rows = rows };
	const struct cli_option options[] = {
		{ "remove", 'r', NULL, 0, "Remove the checkpoints of jobs that no longer exist",
		  .flag = &a.removes },
		{ "force", 'f', NULL, 0, "With --remove: also remove DIR itself if its job waits",
		  .flag = &a.is_forced },
		{ "json", 'j', NULL, 0, "As JSON", .flag = &a.json },
		{ 0 },
	};

	cli_parse(argc, argv, options, parse,
		  "Lists the checkpoints of cfs run --resume in and below each DIR, or the working "
		  "directory, with their sizes.\v"
		  "A checkpoint is abandoned if Slurm no longer has its job.",
		  &a);
	for (size_t i = 0; i < (a.nr_dirs ?: 1); i++) {
		char *dir = a.nr_dirs ? a.dirs[i] : here;
		const int r = leftovers_find(dir, take, &a);

		if (r)
			print_error("cfs saved: %s: %s\n", dir, strerror(-r));
		a.has_failed |= r != 0;
	}
	free((void *)a.dirs);
	if (a.json)
		cli_print_json_as(rows, JSON_INDENT(2));
	else if (!json_array_size(rows) && !a.has_failed)
		puts("There is no checkpoint of cfs run --resume.");
	return a.has_failed;
}
