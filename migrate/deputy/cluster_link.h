/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a supervisor asks the cluster: whether there is a quorum, and where to restart the job. */
#ifndef CFS_MIGRATE_CLUSTER_LINK_H
#define CFS_MIGRATE_CLUSTER_LINK_H

#include "cluster/client/peers.h"

struct cluster_link {
	struct peers *cfsds, *migrateds;
	uint32_t self;
	void (*had_quorum)(void *ctx); /* `config` and `own_quorum_at` may have changed */
	void (*placed)(void *ctx, uint32_t node, const char *reason); /* node 0: there is none */
	void *ctx;

	const struct config *config;
	uint64_t own_quorum_at; /* boot_time_ms() */
	uint64_t quorum_at; /* the same for `quorum_node` */
	uint32_t quorum_node, asked_node;
	struct msg_job_place_again_req place;
	uint64_t place_at; /* of the next such request; UINT64_MAX: one is under way */
};

void cluster_link_refresh(struct cluster_link *l);
/* `placed` follows, unless another request is under way or has just been answered. */
void cluster_link_place(struct cluster_link *l, const struct msg_job_place_again_req *req);

#endif
