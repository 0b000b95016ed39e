/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-migrated and the cfs-forward processes of its node: starting, finding and calling them. */
#ifndef CFS_MIGRATE_FORWARD_SERVICE_H
#define CFS_MIGRATE_FORWARD_SERVICE_H

#include "migrate/net/forward/record.h"
#include "migrate/net/forward/steps.h"
#include "migrate/guest/guest.h"

/* Serves the messages of other nodes' forwarders, and restarts those of this node that die. */
void forward_service_start(struct service *svc);
/* Writes REC and starts its process, if its role has one. 0 or -errno. */
int forward_start(struct service *svc, const struct forward_record *rec);
/* The record of G's tunnel, or of its return. False if there is none. */
bool forward_find(const struct service *svc, const struct guest *g, struct forward_record *ret_rec);
/* steps_call() to the process with ROLE and ID. */
int forward_call(struct service *svc, enum forward_role role, uint64_t id,
		 const struct msg_forward_step_req *step, void (*done)(void *ctx, int status),
		 void *ctx);

#endif
