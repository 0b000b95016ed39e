/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The standby's side of a term: keeps the last complete epoch, and takes over after a silence. */
#ifndef CFS_MIGRATE_PAIR_STANDBY_H
#define CFS_MIGRATE_PAIR_STANDBY_H

#include "migrate/guest/context.h"

void pair_standby_handlers(struct service *svc);
bool pair_standby_exists(const struct service *svc, uint64_t term);
/* Calls EACH for every job whose standby this node is, until a takeover has ended. */
void pair_standbys_list(const struct service *svc,
			void (*each)(void *ctx, const char *job, uint64_t term), void *ctx);
/* Unless a takeover has begun, this node stops being the standby, and the primary finds another. */
void pair_standby_resign(const struct service *svc, uint64_t term);
/* The end of the lease of a supervised job that this node is taking over; otherwise 0. */
uint64_t pair_standby_lease(const struct service *svc, const char *job);
/* Serves job_lease for such a job. False: it is none. */
bool pair_standby_renew(struct service *svc, const struct msg_job_lease_req *req,
			struct msg_job_lease_rep *rep);

#endif
