/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs remove: a node that will not come back is no more of the cluster. */
#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/removal.h"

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
	const char *name = NULL;

	cli_parse(argc, argv, NULL, parse,
		  "Takes a node that is down out of the cluster permanently.\v"
		  "The cluster drops the node's replicas, refuses its certificate and never reuses "
		  "its id. Fails while the node is up or holds the last in-sync replica of a "
		  "filesystem. To take out this machine, use cfs leave.",
		  &name);
	return cli_remove_other("remove", name);
}
