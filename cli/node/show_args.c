/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/node/show_args.h"

#include <string.h>

/* NOLINTNEXTLINE(readability-non-const-parameter): argp's prototype */
error_t show_args_parse(int key, char *arg, struct argp_state *state)
{
	struct show_args *a = state->input;
	const bool lacks_node = a->subcommand && !strcmp(a->subcommand, "show") && !a->node;

	if (key == ARGP_KEY_ARG && !a->subcommand)
		a->subcommand = arg;
	else if (key == ARGP_KEY_ARG && lacks_node)
		a->node = arg;
	else if (key == ARGP_KEY_END && lacks_node)
		argp_error(state, "the node is missing");
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}
