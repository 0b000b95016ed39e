/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether each node can use RDMA, and the transport and the bytes of each link. The model is the
 * object `transports` of cfs status --json; cfs-status(1) describes its fields.
 */
#ifndef CFS_CLI_TRANSPORTS_H
#define CFS_CLI_TRANSPORTS_H

#include "cli/status/health.h"
#include "cli/lib/node.h"
#include "common/encoding/json.h"

/* Nodes that do not answer are left out, and so are ports that MAP shows as closed. With ONLY_MAP,
 * so are the nodes outside MAP, which "not_asked" counts. */
json_t *transports_ask(const struct cli_node *n, const struct config *c,
		       const struct health_map *map, bool only_map);
/* Prints nothing unless a node has a device or something requires RDMA. */
void transports_print(const json_t *transports);

#endif
