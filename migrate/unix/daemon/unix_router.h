/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The ends of relays on this node (migrate/unix/relay.h), as cfs-migrated sees them. It starts
 * them, and carries their packets between the nodes. It keeps no state that a restart could lose:
 * each end listens at a socket whose name says what it is.
 */
#ifndef CFS_MIGRATE_UNIX_ROUTER_H
#define CFS_MIGRATE_UNIX_ROUTER_H

#include "migrate/guest/context.h"
#include "migrate/unix/control.h"

struct unix_end;

struct unix_end_name {
	char job[JOB_ID_MAX];
	uint64_t relay;
	uint32_t moves; /* of the job, up to this job end; 0: the home end */
	uint32_t node; /* where the other end was at the start */
};

/*
 * STATUS is that of the reply, -ECONNRESET if the end has exited, or -ETIMEDOUT. After a failure,
 * DATA is a reason or empty.
 */
typedef void (*unix_end_done)(void *ctx, int status, struct wire_blob data);

/* Registers the handlers, and connects to the ends that an earlier cfs-migrated has left. */
void unix_router_start(struct service *svc);
/* 0 or -errno. */
int unix_end_spawn(struct service *svc, const struct unix_end_name *name,
		   struct unix_end **ret_end);
/* The end of JOB that follows AFTER, which may be NULL. NULL: there is no more. */
struct unix_end *unix_end_next(struct service *svc, const char *job, struct unix_end *after);
const struct unix_end_name *unix_end_name(const struct unix_end *end);
/* Sends a request. DONE is called once and later, unless this returns -errno. */
int unix_end_call(struct unix_end *end, const struct relay_control *request, const int *fds,
		  size_t nr_fds, unix_end_done done, void *ctx);
/* Tells all ends of JOB the verdict on MOVE. */
void unix_ends_tell(struct service *svc, const char *job, uint64_t move, bool commit);

#endif
