/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Replaces this node's key without cfsd, as on a machine that only mounts. */
#ifndef CFS_CLI_NODE_OWN_KEY_H
#define CFS_CLI_NODE_OWN_KEY_H

#include "cli/lib/node.h"

/* Takes the next step that N's configuration asks for, if there is one. 0 or -errno, in silence. */
int own_key_step(const struct cli_node *n);

#endif
