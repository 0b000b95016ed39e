/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The arguments of a command that has `list` and `show NODE`. */
#ifndef CFS_CLI_NODE_SHOW_ARGS_H
#define CFS_CLI_NODE_SHOW_ARGS_H

#include <argp.h>
#include <stdbool.h>

struct show_args {
	const char *subcommand, *node;
	bool json;
};

/* An argp parser whose input is a struct show_args. */
error_t show_args_parse(int key, char *arg, struct argp_state *state);

#endif
