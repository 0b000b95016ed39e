/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Proposes changes of the configuration to the leader. Only the cluster thread calls these. */
#ifndef CFS_CLUSTER_MEMBER_PROPOSE_H
#define CFS_CLUSTER_MEMBER_PROPOSE_H

#include "cluster/member/cluster.h"

/* STATUS 0 and the command's RESULT, or a negative errno: config_apply()'s, or -EHOSTUNREACH. */
typedef void (*propose_done)(void *ctx, int status, uint32_t result);

enum proposal_state { PROPOSAL_WAITS, PROPOSAL_IN_LOG, PROPOSAL_SENT, PROPOSAL_OVER };
struct proposal {
	struct proposal *prev, *next;
	struct cluster *cl;
	enum proposal_state state;
	uint64_t index, term; /* IN_LOG */
	uint64_t version; /* of a configuration that has the change, as the leader replied */
	uint64_t deadline_ms, retry_ms;
	uint64_t only_term; /* the leader's decision, which no later leader may take over; 0: any
			       other */
	bool local_only; /* asked for by another node: not forwarded again */
	int status;
	uint32_t result;
	propose_done done;
	void *ctx;
	size_t len;
	uint8_t command[];
};

void propose(struct cluster *cl, const void *cmd, size_t len, propose_done done, void *ctx);
/* Only into the log of this term: a later leader may have granted leases that CMD knows nothing of.
 */
void propose_as_leader(struct cluster *cl, const void *cmd, size_t len, propose_done done,
		       void *ctx);
void propose_cmd(struct cluster *cl, enum config_cmd type, const void *cmd, propose_done done,
		 void *ctx);
/* A DONE for proposals whose result nobody needs. */
void propose_ignore(void *ctx, int status, uint32_t result);
/* Only what an administrator may command; else -EPERM. */
void propose_order(struct cluster *cl, const struct wire_blob *command, propose_done done,
		   void *ctx);
/* Entry INDEX, TERM was applied with RESULT. */
void propose_applied(struct cluster *cl, uint64_t index, uint64_t term, int result);
/* What is in our log may or may not come to pass. */
void propose_lost(struct cluster *cl);
/* Calls back those that are over; not inside a step of the core. */
void propose_complete(struct cluster *cl);
void propose_tick(struct cluster *cl, uint64_t now);
void propose_stop(struct cluster *cl);
void propose_serve(struct cluster *cl);

#endif
