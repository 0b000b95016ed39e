/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What is wrong with the tiers: a JSON object with a sentence under the name of each such tier. */
#ifndef CFS_CLI_STATUS_TIERS_H
#define CFS_CLI_STATUS_TIERS_H

#include "cli/lib/json.h"
#include "cli/lib/node.h"

/* Asks each primary, unless NODE_ERRS, which may be NULL, has an error. Users may see the result.
 */
json_t *tiers_ask_problems(const struct cli_node *n, const struct config *c, const int *node_errs);
void tiers_print_problems(json_t *problems);

#endif
