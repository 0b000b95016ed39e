/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Routes a request about a process. The process runs on this node, or the request goes on to the
 * node that the process moved to or started on.
 */
#ifndef CFS_MIGRATE_ROUTE_H
#define CFS_MIGRATE_ROUTE_H

#include "migrate/guest/context.h"

/* Where a process is: here (pid != 0), or perhaps on another node. */
struct location {
	pid_t pid;
	struct guest *guest;
	uint32_t node;
};

/* Makes a cluster pid of *CPID if it is a plain pid of this node. 0, or -ESRCH. */
int route_locate(struct service *svc, uint32_t *cpid, struct location *ret);
/* The cluster pid of a process that runs here. */
uint32_t route_cpid(struct service *svc, const struct location *at);
/* Answers a request of TYPE with ERROR, which may be 0, and REASON if the reply has one. */
void route_reply(struct rpc_req *rq, enum msg_type type, int error, const char *reason);
/*
 * Sends REQ, which has SIZE bytes, to NODE and passes its answer on. The strings of REQ must live
 * until RQ is answered. HOPS is the number of nodes that have forwarded RQ before.
 * If NODE is down, the process is searched for on all nodes: REQ must begin with its cluster pid.
 */
void route_forward(struct service *svc, uint32_t node, struct rpc_req *rq, enum msg_type type,
		   const void *req, size_t size, unsigned hops);

#endif
