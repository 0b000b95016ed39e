/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keeps the state directory of a node without cfsd up with the cluster's nodes and voters. */
#ifndef CFS_CLI_LEARN_H
#define CFS_CLI_LEARN_H

#include "cli/lib/node.h"

/*
 * One node has said that the configuration is HEARD. If that has other nodes, keys or voters than
 * the one on file, the voters on file are asked, and what a majority of them says is remembered:
 * HEARD itself may come from a node that was removed. Takes a second when one of them is silent.
 */
void cli_learn(const struct cli_node *n, const struct config *heard);

#endif
