/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs balance: its arguments, and the administrator's settings. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/process/balance_show.h"
#include "cluster/config/config_balance.h"
#include "common/cleanup.h"
#include "common/escape.h"

enum { ASK_MS = 5000, PROGRAM_MAX = 1024 };
enum action { STATUS, DECISIONS, ON, OFF, ADD, REMOVE, ACTIONS };

struct args {
	enum action action;
	char **words; /* after the action */
	int nr_words;
	bool json;
};

static void take_words(struct argp_state *state, struct args *a)
{
	static const char *const names[ACTIONS] = { "status", "decisions", "on",
						    "off",    "add",	   "remove" };
	const char *name = a->words[0];

	while (a->action < REMOVE && strcmp(names[a->action], name) != 0)
		a->action++;
	a->words++;
	a->nr_words--;
	if (a->action <= DECISIONS && a->nr_words)
		usage_error(state, "unexpected argument %s", a->words[0]);
	if (a->action >= ADD && a->nr_words != 1)
		usage_error(state, "%s needs one program", name);
	if (a->action > DECISIONS && a->json)
		argp_error(state, "--json is only for status and decisions");
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	if (key == ARGP_KEY_ARG)
		a->words[a->nr_words++] = arg;
	else if (key == ARGP_KEY_END && a->nr_words)
		take_words(state, a);
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

static int order(const struct cli_node *n, enum config_cmd type, const void *cmd)
{
	int r = cli_order(n, type, cmd);

	if (r == -EMLINK)
		print_error("cfs balance: the list of programs is full at %zu bytes: remove one "
			    "first\n",
			    sizeof(n->config->balanced_programs));
	else if (r < 0)
		cli_explain("balance", n, r);
	return r < 0;
}

static int switch_nodes(const struct cli_node *n, const struct args *a)
{
	struct cmd_balance_switch cmd = { .on = a->action == ON };

	for (int i = 0; i < a->nr_words; i++)
		if (!cli_node_find("balance", n, a->words[i]))
			return 1;
	for (int i = 0; i < a->nr_words; i++) {
		cmd.node = config_node_called(n->config, a->words[i])->id;
		if (order(n, CMD_balance_switch, &cmd))
			return 1;
	}
	return a->nr_words ? 0 : order(n, CMD_balance_switch, &cmd);
}

/* Why no process could ever have PATH as its executable; NULL if one can. */
static const char *path_problem(const char *path)
{
	char start[2] = "";
	struct stat st;
	FILE *f;

	if (stat(path, &st) || !S_ISREG(st.st_mode) || !(st.st_mode & 0111))
		return "this node has no such executable file: check the path, or give the "
		       "program's name alone";
	f = fopen(path, "re");
	if (f) {
		if (fread(start, sizeof(start), 1, f) != 1)
			start[0] = 0;
		fclose(f);
	}
	return memcmp(start, "#!", 2) ?
		       NULL :
		       "a script is recognized only by its name: leave out the directory";
}

static int change_programs(const struct cli_node *n, const char *given, bool is_added)
{
	const char *list = n->config->balanced_programs, *program = given, *problem = NULL;
	char resolved[PATH_MAX];

	if (strchr(given, '/') && !balance_programs_find(list, given) && realpath(given, resolved))
		program = resolved;
	if (!is_added && !balance_programs_find(list, program))
		problem = "it is not listed: see cfs balance";
	else if (is_added && strchr(program, '/'))
		problem = path_problem(program);
	if (!problem && (!balance_program_is_valid(program) || strlen(program) > PROGRAM_MAX))
		problem = "give a name or a path of 1 to 1024 bytes, without control characters";
	if (problem) {
		print_error("cfs balance: \"%.200s\": %s\n", given, problem);
		return 1;
	}
	return order(n, CMD_balance_program, &(struct cmd_balance_program){ program, is_added });
}

static int change(struct cli_node *n, const struct args *a)
{
	if (n->config->level >= CONFIG_BALANCE_LEVEL)
		return a->action >= ADD ? change_programs(n, a->words[0], a->action == ADD) :
					  switch_nodes(n, a);
	if (a->action == ON && !a->nr_words)
		return 0;
	print_error("cfs balance: this setting needs cluster level %u: run cfs upgrade once; older "
		    "versions of CFS cannot join after that\n",
		    CONFIG_BALANCE_LEVEL);
	return 1;
}

int cmd_balance(int argc, char **argv)
{
	_cleanup_free_ char **words = calloc((size_t)argc, sizeof(*words));
	struct args a = { .words = words };
	const struct cli_option options[] = {
		{ "json", 'j', NULL, 0, "status, decisions: as JSON", .flag = &a.json },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };

	if (!words)
		return 1;
	cli_parse(argc, argv, options, parse,
		  "Shows the nodes' loads and the automatic moves of processes. Root can switch "
		  "these moves on or off, and list programs that are always balanced.\v"
		  "Only processes that opt in are moved: see cfs-balance(1). To balance "
		  "filesystems, use cfs fs balance.",
		  &a);
	if (a.action <= DECISIONS)
		return a.action == STATUS ? balance_show_status(a.json) :
					    balance_show_decisions(a.json);
	if (geteuid()) {
		print_error("cfs balance: only root may change these settings; for a process of "
			    "yours, write 1 or 0 to /cluster/proc/PID/balance\n");
		return 1;
	}
	if (cli_connect("balance", &n, ASK_MS) < 0)
		return 1;
	return change(&n, &a);
}
