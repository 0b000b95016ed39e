/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A process that has left a node by a lazy move dies with that node until it has all its memory. */
#ifndef CFS_CLI_LAZY_WAIT_H
#define CFS_CLI_LAZY_WAIT_H

#include "cli/lib/node.h"

/*
 * Waits until no process needs memory from NODE, and shows the progress. DEADLINE_MS is a time of
 * monotonic_ms(); 0: none. Returns 0, or -errno after a message.
 */
int lazy_wait(const char *verb, const struct cli_node *n, uint32_t node, uint64_t deadline_ms);

#endif
