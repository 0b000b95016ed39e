/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs migrate PID NODE: the same as writing NODE into /cluster/proc/PID/goto, without the mount. */
#include <stdbool.h>
#include <stdio.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/process/goto.h"
#include "migrate/deputy/order.h"

struct args {
	const char *pid, *node;
	bool force, dry;
	unsigned flags; /* enum goto_flags */
};

static const struct argp_option options[] = {
	{ "force", 'f', NULL, 0, "Resume PID, which an interrupted move left suspended on NODE. "
				 "Use only if the source node is permanently off", 0 },
	{ "dry-run", 'n', NULL, 0, "Only check on both nodes whether the process could move, and print the obstacles", 0 },
	{ 0 },
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case 'f':
		a->force = true;
		return 0;
	case 'n':
		a->dry = true;
		return 0;
	case ARGP_KEY_ARG:
		if (state->arg_num > 1)
			usage_error(state, "unexpected argument %s", arg);
		*(state->arg_num ? &a->node : &a->pid) = arg;
		return 0;
	case ARGP_KEY_END:
		if (!a->node)
			usage_error(state, "%s is missing", a->pid ? "the node" : "the pid");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

int cmd_migrate(int argc, char **argv)
{
	struct msg_goto_req req = { .save = "" };
	struct args a = { 0 };

	cli_parse(argc, argv, options, parse, "PID NODE",
		  "Moves the process tree of PID (a cluster pid, or a pid of this node) to NODE, "
		  "or \"home\".\v"
		  "Returns when the process runs on NODE. If the process cannot move, the command "
		  "prints the reason and the process continues where it was.",
		  &a);
	if (cli_parse_pid("migrate", a.pid, &req.cpid) < 0)
		return EXIT_USAGE;
	req.node = a.node;
	req.force = a.force;
	req.dry = a.dry;
	/* Who waits for a node that is off is known only where it waits. */
	if (cli_goto("migrate", a.force ? a.node : NULL, &req, a.flags))
		return 1;
	if (a.dry)
		printf("%s can move to %s\n", a.pid, a.node);
	return 0;
}
