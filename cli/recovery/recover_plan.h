/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What `cfs recover` has found and would do, and how it tells the administrator. */
#ifndef CFS_CLI_RECOVER_PLAN_H
#define CFS_CLI_RECOVER_PLAN_H

#include "backup/replica.h"
#include "cli/lib/node.h"

/* What another node has said. */
struct recover_peer {
	bool answers, has_quorum;
	uint64_t version; /* of its configuration */
};

struct recover_plan {
	struct cli_node node; /* with the last configuration of the old cluster */
	bool has_log, has_ca_key;
	struct recover_peer *peers; /* one for each node of that configuration */
	enum replica_state *replicas; /* one for each of its filesystems */
	struct replica_age *ages; /* likewise */
	struct config *recovered;
};

void recover_plan_print(const struct recover_plan *plan);

#endif
