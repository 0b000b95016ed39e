/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The lease of a supervised job, on the node that runs it (docs/design/restarts.md). */
#ifndef CFS_MIGRATE_GUEST_LEASE_H
#define CFS_MIGRATE_GUEST_LEASE_H

#include "migrate/guest/guest.h"

bool guest_is_supervised(const struct guest *g);
/* A run of a declared job has the lease of its node instead (migrate/declared/agent.h). */
bool guest_is_declared(const struct guest *g);
/* Gives a supervised job its first lease on this node. Call it before the job runs. */
void guest_lease_begin(struct guest *g);
/* The same after a pair's takeover, which may happen without the supervisor's knowledge. */
void guest_lease_inherit(struct guest *g, uint64_t until);
/* Serves job_lease, and returns its status. REP starts zeroed. */
int guest_lease_request(struct service *svc, const struct msg_job_lease_req *req,
			struct msg_job_lease_rep *rep);

#endif
