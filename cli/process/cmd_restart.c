/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs restart DIR: starts what `cfs checkpoint` saved, and is its terminal end from then on, as cfs run is. */
#include <errno.h>
#include <dirent.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "common/escape.h"
#include "migrate/client/order.h"

struct args {
	const char *node, *dir;
	bool force;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case ARGP_KEY_ARG:
		if (state->arg_num)
			usage_error(state, "unexpected argument %s", arg);
		a->dir = arg;
		return 0;
	case ARGP_KEY_END:
		if (!a->dir)
			argp_error(state, "the directory is missing");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

/* One of `cfs checkpoint --every` has them by their times: the newest that is complete. */
static int is_complete(const struct dirent *e)
{
	char path[512];

	snprintf(path, sizeof(path), "%.255s/signature", e->d_name);
	return access(path, F_OK) == 0;
}

static void choose_newest(char dir[PATH_MAX])
{
	struct dirent **names;
	int nr;

	if (chdir(dir) || access("signature", F_OK) == 0)
		return;
	nr = scandir(".", &names, is_complete, alphasort);
	if (nr > 0 && strlen(dir) + strlen(names[nr - 1]->d_name) + 2 <= PATH_MAX)
		strcat(strcat(dir, "/"), names[nr - 1]->d_name);
}

/* The job has streams, or a terminal, as when it was saved: ours are at the other ends. */
static int restart(const char *dir, const struct args *a)
{
	const struct msg_job_load_req req = { .dir = dir, .node = "", .force = a->force };
	const struct order_conf conf = {
		.verb = "restart", .node = a->node, .type = MSG_job_load, .request = &req, .streams = 7, .tty = isatty(0) ? 1 : 0, .plain = true
	};

	return order_job(&conf);
}

int cmd_restart(int argc, char **argv)
{
	char dir[PATH_MAX];
	struct args a = { 0 };
	const struct cli_option options[] = {
		{ "node", 'n', "NODE", 0, "The node on which the job starts [this node]", .text = &a.node },
		{ "force", 'f', NULL, 0, "Start even if the saved pid is in use, or other programs have changed its files", .flag = &a.force },
		{ 0 },
	};

	cli_parse(argc, argv, options, parse,
		  "Starts the processes that were saved in DIR, relays their input and output, and ends with the exit status of the first of them.\v"
		  "The exit status is 128 + N if signal N ended the job, and 125 if the job could not be started, or was lost.",
		  &a);
	if (!realpath(a.dir, dir)) {
		print_error("cfs restart: %s: %s\n", a.dir, strerror(errno));
		return EXIT_LOST;
	}
	choose_newest(dir);
	return restart(dir, &a);
}
