/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Changes the settings of balancing. N has the current configuration. Both return the exit status.
 */
#ifndef CFS_CLI_PROCESS_BALANCE_SET_H
#define CFS_CLI_PROCESS_BALANCE_SET_H

#include "cli/lib/node.h"

/* Without NODES, it switches the whole cluster. */
int balance_set_switch(const char *verb, const struct cli_node *n, bool on, char *const *nodes,
		       int nr_nodes);
int balance_set_program(const struct cli_node *n, const char *given, bool is_added);

#endif
