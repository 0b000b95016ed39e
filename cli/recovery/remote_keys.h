/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The keys of a filesystem in a running cluster. Each page comes from its primary as it is then. */
#ifndef CFS_CLI_REMOTE_KEYS_H
#define CFS_CLI_REMOTE_KEYS_H

#include "cli/lib/node.h"
#include "fs/kv/view.h"

struct remote_keys {
	struct fs_view view; /* It has no files. */
	struct cli_node *node; /* Reads may replace its configuration. */
	uint32_t fs;
	bool has_waited; /* for a failover, in vain; remote_keys_init() keeps it */
};

void remote_keys_init(struct remote_keys *keys, struct cli_node *n, uint32_t fs);

#endif
