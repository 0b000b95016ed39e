/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs token: makes, lists and revokes the tokens with which machines join. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/cluster/new_node.h"
#include "cli/cluster/token_admin.h"
#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/lib/units.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum { TOKEN_MS = 10000 };

struct token_args {
	uint64_t uses, ttl_s; /* 0: not given */
	const char *subcommand, *revoke, *show;
	bool list, json;
};

static bool subcommand_is(const struct token_args *a, const char *name)
{
	return a->subcommand && !strcmp(a->subcommand, name);
}

static error_t take_word(struct token_args *a, const char *word)
{
	if (!a->subcommand)
		a->subcommand = word;
	else if (subcommand_is(a, "show") && !a->show)
		a->show = word;
	else if (subcommand_is(a, "remove") && !a->revoke)
		a->revoke = word;
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

static void check_subcommand(struct token_args *a, const struct argp_state *state)
{
	const bool removes = subcommand_is(a, "remove"), shows = subcommand_is(a, "show");

	if (a->list || (a->revoke && !removes))
		usage_error(state, "--list and --revoke cannot be combined with %s", a->subcommand);
	if ((removes && !a->revoke) || (shows && !a->show))
		usage_error(state, "%s needs the id of a token: see cfs token list", a->subcommand);
	if (removes && a->json)
		usage_error(state, "--json does not apply to remove");
	if (!subcommand_is(a, "create") && (a->uses || a->ttl_s))
		usage_error(state, "--uses and --ttl are for a new token, not for %s", a->subcommand);
	a->list = shows || subcommand_is(a, "list");
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct token_args *a = state->input;

	switch (key) {
	case 'u':
		if (units_parse_count(arg, &a->uses) < 0 || !a->uses || a->uses > CONFIG_NODES_MAX)
			usage_error(state, "--uses must be a number from 1 to %u, not '%s'", CONFIG_NODES_MAX, arg);
		return 0;
	case 't':
		if (units_parse_time(arg, &a->ttl_s) < 0 || a->ttl_s > TOKEN_TTL_MAX_S)
			usage_error(state, "--ttl must be a time from 1s to 7d, not '%s': %s", arg,
				    input_remedy(input_of(arg), "write it like 30min or 2h"));
		return 0;
	case 'r':
		if (a->revoke)
			usage_error(state, "give --revoke once: it takes one token, or all");
		a->revoke = arg;
		return 0;
	case ARGP_KEY_ARG:
		return take_word(a, arg);
	case ARGP_KEY_END:
		if (a->subcommand)
			check_subcommand(a, state);
		if (a->revoke && (a->list || a->json))
			usage_error(state, "--revoke cannot be combined with --list or --json");
		if ((a->revoke || a->list) && (a->uses || a->ttl_s))
			usage_error(state, "--uses and --ttl are for a new token, not for --list or --revoke");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

static void explain(const struct cli_node *n, uint32_t uses, int err)
{
	if (err == -EOVERFLOW)
		print_error("cfs token: cluster %s has room for %u more nodes, not %u: it was created for %u, and ids of removed "
			    "nodes are not reused. Lower --uses, or create a larger cluster with cfs init --max-nodes\n",
			    n->id.cluster_name, config_nr_free_node_ids(n->config), uses, config_max_node_id(n->config));
	else if (err == -EMLINK)
		print_error("cfs token: %d tokens for several machines are valid, which is the limit: see cfs token list, "
			    "and revoke one\n", CONFIG_MULTI_TOKENS_MAX);
	else
		cli_explain("token", n, err);
}

static int make_token(const struct cli_node *n, uint32_t uses, uint32_t ttl_s, bool json)
{
	_cleanup_free_ void *rep = NULL;
	const char *token;
	int r;

	if (uses > 1)
		r = cli_ask_as(n, true, MSG_token_new_multi, &(struct msg_token_new_multi_req){ ttl_s, uses }, TOKEN_MS, &rep);
	else
		r = cli_ask_as(n, true, MSG_token_new, &(struct msg_token_new_req){ ttl_s }, TOKEN_MS, &rep);
	if (r < 0) {
		explain(n, uses, r);
		return 1;
	}
	token = uses > 1 ? ((struct msg_token_new_multi_rep *)rep)->token : ((struct msg_token_new_rep *)rep)->token;
	if (json)
		/* By this machine's date. The cluster counts the time itself, and only while it has a leader. */
		cli_print_json(json_pack("{s:s, s:i, s:I, s:I}", "token", token, "uses", (int)uses, "seconds", (json_int_t)ttl_s,
					 "expires", (json_int_t)time(NULL) + ttl_s));
	else
		puts(token);
	return 0;
}

static int run(struct cli_node *n, const struct token_args *a)
{
	bool needs_level = a->revoke || a->uses > 1;
	int r = needs_level || a->list ? cli_ask_config(n, TOKEN_MS, &n->config, NULL) : 1;

	/* A change waits for a quorum by itself, but a list would be stale. */
	if (r < 0 || (!r && a->list)) {
		cli_explain("token", n, r ?: -EHOSTUNREACH);
		return 1;
	}
	if (needs_level && n->config->level < CONFIG_TOKEN_USES_LEVEL) {
		print_error("cfs token: %s needs cluster level %u: run cfs upgrade once; older versions of "
			    "CFS cannot join after that\n", a->revoke ? "--revoke" : "--uses", CONFIG_TOKEN_USES_LEVEL);
		return 1;
	}
	if (a->show)
		return token_show(n, a->show, a->json);
	if (a->list)
		return token_list(n, a->json);
	if (a->revoke)
		return token_revoke(n, a->revoke);
	return make_token(n, (uint32_t)a->uses ?: 1, (uint32_t)a->ttl_s ?: NEW_NODE_TOKEN_TTL_S, a->json);
}

int cmd_token(int argc, char **argv)
{
	struct token_args a = { 0 };
	const struct cli_option options[] = {
		{ "uses", 'u', "N", 0, "How many machines can join with the token [1]", 0 },
		{ "ttl", 't', "TIME", 0, "How long the token is valid, at most 7d [1h]", 0 },
		{ "list", 'l', NULL, 0, "The same as cfs token list", .flag = &a.list },
		{ "revoke", 'r', "ID", 0, "The same as cfs token remove", 0 },
		{ "json", 'j', NULL, 0, "As JSON", .flag = &a.json },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };

	cli_parse(argc, argv, options, parse, "Prints a token with which machines can join the cluster.\vIn place of an ID, give the token, or - to read it from standard input.", &a);
	if (cli_node_load("token", &n) < 0)
		return 1;
	return run(&n, &a);
}
