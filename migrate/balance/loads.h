/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The loads of this node and of others. A node measures its load only when it is asked, so a
 * cluster that balances nothing spends nothing on it. Thread: the loop's.
 */
#ifndef CFS_MIGRATE_BALANCE_LOADS_H
#define CFS_MIGRATE_BALANCE_LOADS_H

#include "migrate/balance/mignodes.h"
#include "migrate/balance/policy.h"

/* Sets svc->node_loads, and answers other nodes from then on. 0 or -ENOMEM. */
int loads_start(struct service *svc);

enum loads_scope {
	LOADS_OWN,
	LOADS_TARGETS, /* also up to POLICY_PEERS other nodes that take jobs */
	LOADS_ALL,
};

/* Measures this node, asks the others of SCOPE that are in ALLOWED (may be NULL), and calls DONE.
 */
void loads_refresh(struct service *svc, enum loads_scope scope, const struct mignodes *allowed,
		   void (*done)(void *ctx), void *ctx);
/* False if the node has not answered lately. */
bool loads_get(struct service *svc, uint32_t node, struct node_load *ret);
/*
 * The loads of the nodes in ALLOWED (may be NULL) that take jobs; free() them. NULL: no memory.
 * Nodes that lack this node's architecture, page size or mount count only if there are no others.
 */
struct node_load *loads_of_targets(struct service *svc, const struct mignodes *allowed,
				   size_t *ret_nr);
/* A tree has arrived or left, so the last measurement is void. */
void loads_changed(struct service *svc);
/* load_meter_depart() for this node. */
void loads_depart(struct service *svc, uint32_t remaining);

/* Sends load_reserve to NODE, and counts the demand in its load. REQ must live until DONE. */
void loads_reserve(struct service *svc, uint32_t node, const struct msg_load_reserve_req *req,
		   rpc_done done, void *ctx);

#endif
