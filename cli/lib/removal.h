/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the commands that remove nodes or data have in common. */
#ifndef CFS_CLI_REMOVAL_H
#define CFS_CLI_REMOVAL_H

#include "cli/lib/node.h"

/*
 * Takes node ID (NAME) out of the cluster that N is a node of, and waits some seconds for what still stands in the way:
 * that its death is noticed, that others take over. Says on stderr why it cannot be done. The exit status of the verb.
 */
int cli_remove_node(const char *verb, const struct cli_node *n, uint32_t id, const char *name);
/* The same for the node that a user calls NAME, which must not be this machine. It reports success too. */
int cli_remove_other(const char *verb, const char *name);
/* Shows QUESTION, which may be empty, on the terminal, and wants WORD typed. False after saying why. */
bool cli_confirm(const char *verb, const char *question, const char *word);

#endif
