/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What one node does about declared jobs: which copies it claims, what it tells the cluster, and
 * what becomes of the runs that it has. Pure; the caller steps it whenever its input has changed.
 *
 * - A run gets processes here only while one configuration shows the node as a holder, and the node
 *   has the lease at the epoch of that configuration. The processes end with that lease.
 * - The node stays a holder until it has nothing of the run any more.
 * - Each report replaces the node's stamp by a compare-and-swap. The agent believes a configuration
 *   only if that has the stamp of its last report. No report of this node, not even a delayed one
 *   of an earlier cfs-migrated, can then still take effect.
 */
#ifndef CFS_MIGRATE_DECLARED_AGENT_H
#define CFS_MIGRATE_DECLARED_AGENT_H

#include "migrate/declared/copy_rules.h"

enum {
	AGENT_CLAIMS_MAX = 8, /* at once, because each start keeps the daemon busy for a moment */
	AGENT_RETRY_MS = 1000, /* a report that has had no effect is replaced */
	AGENT_TURN_MS = 1000, /* each better node has this long to claim a copy */
};

enum stay_state {
	STAY_ARRIVING, /* a move brings the run, or this node is its standby */
	STAY_STARTING,
	STAY_RUNNING,
	STAY_LEAVING, /* its processes have moved away or are ending */
	STAY_ENDED, /* they are gone, and `end` says why */
};

enum stay_verdict {
	STAY_KEEP,
	STAY_ADMIT, /* it may have processes here, which end with the present lease */
	STAY_DISCARD, /* at once: kill it, or forget it if it has ended */
	STAY_STOP,
	STAY_MOVE, /* to `target`; 0: there is none, so it stops */
};

/* What this node has of one run. It may have several of the same run. */
struct stay {
	struct copy_id id;
	enum stay_state state;
	uint32_t source; /* of the move that brings it; 0: none */
	bool is_ready;
	bool is_failing; /* its health check, since it was ready */
	uint32_t cpid;
	char addresses[2 * IP_TEXT_MAX];
	struct {
		enum copy_state state;
		enum copy_cause cause;
		bool was_stable;
		char reason[COPY_REASON_MAX];
	} end;

	/* Set by each step. */
	enum stay_verdict verdict;
	uint32_t target;

	struct stay *prev, *next;
};

/* Starts zeroed but for `node`. */
struct agent {
	uint32_t node;
	uint64_t expected, stamp, sent_ms; /* of the last report */
	uint64_t leased_ms; /* since when the node has had a lease without a gap */
	struct copy_id claims[AGENT_CLAIMS_MAX]; /* whose outcome is not known yet */
	size_t nr_claims;
	struct vacancy *vacancies; /* the copies that are due, in the order of the configuration */
	size_t nr_vacancies;
};

struct agent_input {
	const struct config *config;
	struct stay *stays;
	uint64_t now_ms;
	struct wall_clock wall;
	uint64_t random; /* not 0 */
	uint32_t lease_epoch; /* 0: the node has no lease */
	bool can_start; /* the cluster's files are mounted, and the machine does not shut down */
};

struct agent_output {
	/* To be proposed if its stamp is not 0. It borrows `reports`, which the caller releases. */
	struct cmd_jobs_report report;
	struct wire_writer reports;
	struct copy_id starts[AGENT_CLAIMS_MAX]; /* each needs a stay before the next step */
	size_t nr_starts;
	bool wants_lease;
	uint64_t wake_ms; /* step again by then; UINT64_MAX: only after a change */
};

void agent_step(struct agent *a, const struct agent_input *in, struct agent_output *out);
void agent_release(struct agent *a);

#endif
