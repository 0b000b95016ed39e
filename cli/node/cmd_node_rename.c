/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs node rename. */
#include <errno.h>
#include <stdio.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cluster/config/config_node.h"
#include "common/escape.h"

enum { ASK_MS = 5000 };

struct args {
	const char *node, *name;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	if (key == ARGP_KEY_ARG && a->name)
		usage_error(state, "unexpected argument %s: give the node and its new name", arg);
	else if (key == ARGP_KEY_ARG)
		*(a->node ? &a->name : &a->node) = arg;
	else if (key == ARGP_KEY_END && !a->name)
		argp_error(state, "the node and its new name are needed");
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

static void explain(const struct cli_node *n, const struct args *a, int err)
{
	if (err == -EEXIST)
		print_error("cfs node: the cluster has a node %s already, in this or another "
			    "letter case: choose another name\n",
			    a->name);
	else if (err == -EOPNOTSUPP)
		print_error("cfs node: a node can be renamed only from cluster level %u on: run "
			    "cfs upgrade\n",
			    CONFIG_NODE_CHANGE_LEVEL);
	else
		cli_explain("node", n, err);
}

int cmd_node_rename(int argc, char **argv)
{
	const struct cli_option options[] = { { 0 } };
	_cleanup_node_ struct cli_node n = { 0 };
	const struct config_node *node;
	struct args a = { 0 };
	int r;

	cli_parse(argc, argv, options, parse,
		  "Gives a node another name, while it runs or is down.\v"
		  "The machine's host name does not change.",
		  &a);
	if (!config_node_name_is_good(a.name)) {
		print_error("cfs node: %s cannot be the name of a node: choose one of at most %d "
			    "bytes that is not a number, home or none, and has no spaces, commas "
			    "or slashes\n",
			    a.name, CONFIG_NAME_MAX - 1);
		return EXIT_USAGE;
	}
	if (cli_connect("node", &n, ASK_MS) < 0)
		return 1;
	node = cli_node_find("node", &n, a.node);
	if (!node)
		return 1;
	r = n.config->level < CONFIG_NODE_CHANGE_LEVEL ?
		    -EOPNOTSUPP :
		    cli_order(&n, CMD_node_rename, &(struct cmd_node_rename){ node->id, a.name });
	if (r < 0)
		explain(&n, &a, r);
	else
		printf("%s is now called %s\n", node->name, a.name);
	return r < 0;
}
