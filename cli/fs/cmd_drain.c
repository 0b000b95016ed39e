/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs drain: a node serves nothing and has no copies, until it is brought back. */
#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/fs/fs.h"
#include "cli/lib/quantity.h"

struct args {
	const char *node;
	uint64_t deadline_s;
	bool undo, no_wait;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case 'd':
		a->deadline_s = quantity_time(state, "--deadline", arg, !a->node);
		return 0;
	case 'u':
		a->undo = true;
		return 0;
	case 'W':
		a->no_wait = true;
		return 0;
	case ARGP_KEY_ARG:
		if (a->node)
			usage_error(state, "unexpected argument %s: name one node at a time", arg);
		a->node = arg;
		return 0;
	case ARGP_KEY_END:
		if (!a->node)
			argp_error(state, "the node is missing");
		if (a->no_wait && a->deadline_s)
			argp_error(state, "--deadline limits the wait, so it cannot be combined with --no-wait");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

int cmd_drain(int argc, char **argv)
{
	static const struct argp_option options[] = {
		{ "deadline", 'd', "TIME", 0, "Fail if the drain takes longer than TIME; the drain itself continues", 0 },
		{ "undo", 'u', NULL, 0, "Let the node store replicas again", 0 },
		{ "no-wait", 'W', NULL, 0, "Return at once; the drain continues in the background", 0 },
		{ 0 },
	};
	struct args a = { 0 };
	struct cli_node n;
	int r;

	cli_parse(argc, argv, options, parse, "NODE",
		  "Moves all servers and replicas off a node, while the filesystems stay in use.\v"
		  "A replica is removed only when its replacement is in sync, or when no other "
		  "node can take it. The node keeps its vote, its mounts and its processes. "
		  "The command also waits for memory that lazy moves have left on the node, and "
		  "until its connections of services have ended. More: "
		  "cfs-fs(1).",
		  &a);
	if (cli_node_load("drain", &n) < 0)
		return 1;
	r = fs_refresh(&n);
	if (r < 0)
		cli_explain("drain", &n, r);
	else
		r = fs_use_node("drain", &n, a.node, a.undo ? NODE_STORES : NODE_DRAINED, a.no_wait, a.deadline_s);
	cli_node_release(&n);
	return r != 0;
}
