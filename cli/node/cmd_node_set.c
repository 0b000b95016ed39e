/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs node set: the rack, and what cfs fs witness and cfs balance on|off do. */
#include <stdio.h>
#include <strings.h>

#include "cli/fs/fs.h"
#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/process/balance_set.h"
#include "cluster/config/config_spread.h"
#include "common/escape.h"
#include "common/input.h"

struct args {
	char *node;
	const char *rack; /* "": none */
	enum node_use use;
	bool has_use, has_balance, balances, no_wait;
};

static void take_setting(struct argp_state *state, const char *word, struct args *a)
{
	const struct text setting = input_of(word);

	if (input_is(setting, "use=stores") || input_is(setting, "use=witness")) {
		a->use = input_is(setting, "use=stores") ? NODE_STORES : NODE_WITNESS;
		a->has_use = true;
	} else if (!strncasecmp(word, "balance=", 8) &&
		   !input_flag(input_of(word + 8), &a->balances)) {
		a->has_balance = true;
	} else if (!strncasecmp(word, "rack=", 5)) {
		a->rack = input_is(setting, "rack=none") ? "" : word + 5;
		if (!config_rack_name_is_good(word + 5))
			usage_error(state,
				    "%s is not a valid setting: give rack=none, or a name of at "
				    "most %d bytes without spaces or slashes, and without a dot or "
				    "dash in front",
				    word, CONFIG_RACK_MAX - 1);
	} else if (input_is(setting, "use=drained")) {
		usage_error(state, "a drain also moves jobs: run cfs node drain %s", a->node);
	} else {
		usage_error(state,
			    "%s is not a valid setting: give rack=NAME, use=stores, use=witness, "
			    "balance=on "
			    "or balance=off",
			    word);
	}
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	if (key == ARGP_KEY_ARG && !a->node)
		a->node = arg;
	else if (key == ARGP_KEY_ARG)
		take_setting(state, arg, a);
	else if (key == ARGP_KEY_END && !a->has_use && !a->has_balance && !a->rack)
		argp_error(state, "give a node and a setting, such as node3 use=witness");
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

static int set_rack(const struct cli_node *n, const struct args *a)
{
	const struct config_node *node = cli_node_find("node", n, a->node);
	int r;

	if (n->config->level < CONFIG_SPREAD_LEVEL) {
		print_error("cfs node: racks need cluster level %d: run cfs upgrade\n",
			    CONFIG_SPREAD_LEVEL);
		return 1;
	}
	r = cli_order(n, CMD_node_set_rack, &(struct cmd_node_set_rack){ node->id, a->rack });
	if (r < 0)
		cli_explain("node", n, r);
	else if (*a->rack)
		printf("%s is in rack %s; replicas move apart in the background\n", node->name,
		       a->rack);
	else
		printf("%s is in no rack\n", node->name);
	return r < 0;
}

int cmd_node_set(int argc, char **argv)
{
	struct args a = { 0 };
	const struct cli_option options[] = {
		{ "no-wait", 'W', NULL, 0, "Return at once; the replicas move in the background",
		  .flag = &a.no_wait },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };

	cli_parse(argc, argv, options, parse,
		  "Changes the settings of a node.\vSETTING is one of:\n"
		  "  use=witness     it votes, but stores no files\n"
		  "  use=stores      it stores replicas; this also ends a drain\n"
		  "  rack=NAME|none  replicas keep to different racks\n"
		  "  balance=on|off  whether processes move to and from it automatically",
		  &a);
	if (cli_connect("node", &n, FS_ASK_MS) < 0 || !cli_node_find("node", &n, a.node))
		return 1;
	if (a.rack && set_rack(&n, &a))
		return 1;
	if (a.has_balance && balance_set_switch("node", &n, a.balances, &a.node, 1))
		return 1;
	return a.has_use && fs_use_node("node", &n, a.node, a.use, a.no_wait, 0);
}
