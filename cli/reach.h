/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who is there, when the cluster cannot say: each node is asked for a connection, all at once. */
#ifndef CFS_CLI_REACH_H
#define CFS_CLI_REACH_H

#include <stdbool.h>

#include "cli/node.h"

/* answers[i]: c->nodes[i] answers this machine; for the caller to free(). Takes a second when one does not. 0 or -errno. */
int cli_reach(const struct cli_node *n, const struct config *c, bool **ret_answers);

#endif
