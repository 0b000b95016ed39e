/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs balance: its arguments. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/process/balance_set.h"
#include "cli/process/balance_show.h"
#include "common/cleanup.h"
#include "common/escape.h"

enum { ASK_MS = 5000 };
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

static int set_switch(const struct cli_node *n, const struct args *a)
{
	const char *state = a->action == ON ? "on" : "off";

	if (balance_set_switch("balance", n, a->action == ON, a->words, a->nr_words))
		return 1;
	if (!a->nr_words)
		printf("the cluster: balance=%s\n", state);
	for (int i = 0; i < a->nr_words; i++)
		printf("%s: balance=%s\n", config_node_called(n->config, a->words[i])->name, state);
	return 0;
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
	if (a.action >= ADD)
		return balance_set_program(&n, a.words[0], a.action == ADD);
	return set_switch(&n, &a);
}
