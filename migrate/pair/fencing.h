/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Decides which node of a pair may run the job (docs/design/pairs.md). Pure; each time is in
 * milliseconds of the caller's own clock.
 */
#ifndef CFS_MIGRATE_PAIR_FENCING_H
#define CFS_MIGRATE_PAIR_FENCING_H

#include <stdbool.h>
#include <stdint.h>

enum {
	PAIR_HEARTBEAT_MS = 200,
	PAIR_GIVE_UP_MS = 1000, /* without an answer, the primary asks to run alone */
	PAIR_LEASE_MS = 1500, /* without an answer, the job is frozen */
	PAIR_TAKEOVER_MS = 2000, /* without a heartbeat, the standby asks to take over */
};

enum fence_state {
	FENCE_COPYING, /* the standby has no epoch, so it cannot take over */
	FENCE_ARMED, /* it may have one */
	FENCE_DECIDING, /* this node repeats the command pair_decide until it has an answer */
	FENCE_WON, /* this node runs the job, and needs no lease */
	FENCE_LOST,
};

/* One node's view of one term. */
struct fence {
	enum fence_state state;
	/* Primary: when it sent the last request that was answered. Standby: when it answered. */
	uint64_t contact_at;
};

/* Primary: before it stops the job for the first time. Standby: before it accepts an epoch. */
void fence_arm(struct fence *f);
/* Whether epochs may be sent and accepted. */
bool fence_is_open(const struct fence *f);
/* STATUS is the result of pair_decide. */
void fence_decided(struct fence *f, int status);

void fence_primary_answered(struct fence *f, uint64_t sent_at);
bool fence_primary_is_overdue(const struct fence *f, uint64_t now);
/* The primary wants to end the term. */
void fence_primary_leave(struct fence *f);
/* The job may run before this time. */
uint64_t fence_primary_lease(const struct fence *f);

/* Returns whether the standby may answer a request. */
bool fence_standby_heard(struct fence *f, uint64_t now);
void fence_standby_tick(struct fence *f, uint64_t now);

#endif
