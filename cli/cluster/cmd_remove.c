/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs remove: a node that will not come back is no more of the cluster. */
#include <stdio.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/node.h"
#include "cli/lib/removal.h"
#include "common/escape.h"

static error_t parse(int key, char *arg, struct argp_state *state)
{
	const char **name = state->input;

	switch (key) {
	case ARGP_KEY_ARG:
		if (state->arg_num > 0)
			usage_error(state, "unexpected argument %s: name one node at a time", arg);
		*name = arg;
		return 0;
	case ARGP_KEY_END:
		if (!*name)
			argp_error(state, "the node is missing");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

int cmd_remove(int argc, char **argv)
{
	const struct config_node *node;
	const char *name = NULL;
	_cleanup_node_ struct cli_node n = { 0 };
	int status = 1;

	cli_parse(argc, argv, NULL, parse,
		  "Takes a node that is down out of the cluster permanently.\v"
		  "The cluster drops the node's replicas, refuses its certificate and never reuses "
		  "its id. Fails while the node is up or holds the last in-sync replica of a "
		  "filesystem. To take out this machine, use cfs leave.",
		  &name);
	if (cli_node_load("remove", &n) < 0)
		return 1;
	node = cli_node_find("remove", &n, name);
	if (node && node->id == n.id.id)
		print_error("cfs remove: %s is this machine: use cfs leave\n", node->name);
	else if (node)
		status = cli_remove_node("remove", &n, node->id, node->name);
	if (!status)
		printf("%s (node %u) was removed from cluster %s.\n", node->name, node->id, n.id.cluster_name);
	return status;
}
