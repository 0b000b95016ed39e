/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How the shared filesystems (cluster/local/shared.h) are on each node, and where one differs from the others. */
#ifndef CFS_CLI_DRIFT_H
#define CFS_CLI_DRIFT_H

#include "cli/lib/node.h"
#include "common/encoding/json.h"
#include "procfs-cluster/combine/summary.h"

#define DRIFT_UNKNOWN "unknown" /* the state on a node that does not answer */

/*
 * Asks the nodes of C that are up. The result has an object under the name of each shared filesystem: source, options, before, after, and
 * `nodes`, with the SHARED_STATE of each under its name. That of a node which differs from what it should be has `drift`, in words.
 */
json_t *drift_ask(const struct cli_node *n, const struct config *c);
/* The same, but one node answers for all that have its digest in SUMMARY. They get its own options too, such as clientaddr. */
json_t *drift_ask_few(const struct cli_node *n, const struct config *c, const struct summary *summary);
/* Adds `drift` to those of NODES that need it. Pure. */
void drift_judge(json_t *nodes);
/* Removes from ALL what only root may see: sources, options, commands and error texts name paths. */
void drift_hide_private(json_t *all);
/* How many nodes of SHARED, one of those objects, have that state. */
size_t drift_count(const json_t *shared, const char *state);
/* A line for each node that drifts, up to MAX. */
void drift_print(const char *name, const json_t *shared, size_t max);
/* The table for cfs status, if there is anything in it, and the drift of MAX_NODES for each filesystem. */
void drift_print_all(const json_t *all, size_t max_nodes);

#endif
