/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks the nodes that serve filesystems for their histograms (wire/rpc/rpc_latency.h). */
#ifndef CFS_CLI_STATUS_LATENCIES_H
#define CFS_CLI_STATUS_LATENCIES_H

#include "cli/lib/node.h"
#include "cli/status/health.h"
#include "wire/rpc/rpc_latency.h"

struct node_latencies {
	bool is_known;
	uint64_t of[LATENCY_KINDS][LATENCY_FIELDS];
};

/* One for each node of C, to be freed. NULL: no memory. */
struct node_latencies *latencies_ask(const struct cli_node *n, const struct config *c,
				     const struct health_map *map);

#endif
