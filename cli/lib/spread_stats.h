/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks the primaries of all filesystems about their spread data. */
#ifndef CFS_CLI_LIB_SPREAD_STATS_H
#define CFS_CLI_LIB_SPREAD_STATS_H

#include "cli/lib/node.h"

/* NODE_ERRS may be NULL; a node with an error there is not asked. TAKE gets each answer. */
void spread_stats_ask(const struct cli_node *n, const struct config *c, const int *node_errs,
		      uint32_t timeout_ms,
		      void (*take)(void *ctx, const struct config_fs *fs,
				   const struct msg_spread_stat_rep *rep),
		      void *ctx);

#endif
