/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs node remove: cfs remove, or with --give-up cfs fs give-up. */
#include "cli/fs/fs.h"
#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/removal.h"

struct args {
	char *node;
	bool gives_up, yes;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	if (key == ARGP_KEY_ARG && a->node)
		usage_error(state, "unexpected argument %s: name one node at a time", arg);
	else if (key == ARGP_KEY_ARG)
		a->node = arg;
	else if (key == ARGP_KEY_END && !a->node)
		argp_error(state, "the node is missing");
	else if (key == ARGP_KEY_END && a->yes && !a->gives_up)
		argp_error(state, "--yes is only for --give-up");
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

int cmd_node_remove(int argc, char **argv)
{
	struct args a = { 0 };
	const struct cli_option options[] = {
		{ "give-up", 'g', NULL, 0, "Even if changes that only this node has are lost",
		  .flag = &a.gives_up },
		{ "yes", 'y', NULL, 0, "With --give-up: do not ask", .flag = &a.yes },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };

	cli_parse(argc, argv, options, parse,
		  "Takes a node that is down out of the cluster permanently.\v"
		  "Without --give-up, it fails if the node holds the last in-sync replica of a "
		  "filesystem. To take out this machine, use cfs leave.",
		  &a);
	if (!a.gives_up)
		return cli_remove_other("node", a.node);
	if (cli_connect("node", &n, FS_ASK_MS) < 0)
		return 1;
	return fs_give_up(&n, &(struct fs_args){ .words = &a.node, .nr_words = 1, .yes = a.yes });
}
