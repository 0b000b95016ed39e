/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Decides how long cfsd stays up on a machine that shuts down. Programs on other nodes write while
 * they stop, and those writes need a quorum and a replica. So a node that has finished waits for
 * the others, unless the nodes that keep running are enough.
 *
 * Pure core. A node reports PHASE_FINISHED before it asks the others, so two nodes never both leave
 * because each counts on the other.
 */
#ifndef CFS_CFSD_CORE_SHUTDOWN_H
#define CFS_CFSD_CORE_SHUTDOWN_H

#include "cluster/config/config.h"

/* The first three values are wire format. */
enum shutdown_phase {
	PHASE_RUNNING = 0, /* its machine is not shutting down */
	PHASE_STOPPING = 1, /* its machine is stopping jobs, services and mounts */
	PHASE_FINISHED = 2, /* only cfsd is left, and waits for other nodes */
	PHASE_UNKNOWN, /* it has not answered yet */
	PHASE_GONE, /* its cfsd does not run, or cannot be reached */
	PHASE_SILENT, /* it was stopping, and has not answered since */
};

/* How long to wait for a node in each phase, from the moment at which this node has finished. */
enum {
	SHUTDOWN_RUNNING_MS = 5000, /* its own power-off may be just behind */
	SHUTDOWN_UNKNOWN_MS = 15000, /* a busy machine answers late */
	SHUTDOWN_STOPPING_MS = 120000, /* more than the 90 s that systemd gives a service */
};

/* How often a finished node decides and asks, and how long an answer may take. */
enum { SHUTDOWN_POLL_MS = 200, SHUTDOWN_REPLY_MS = 3000 };
/* In a large cluster: from when, and how many at a time, the nodes that only mount are asked. */
enum { SHUTDOWN_CLIENTS_AFTER_MS = 1000, SHUTDOWN_CLIENTS_AT_ONCE = 128 };

enum shutdown_verdict {
	SHUTDOWN_WAIT,
	SHUTDOWN_NOT_NEEDED, /* the running nodes have a quorum and this node's filesystems */
	SHUTDOWN_ALL_FINISHED,
	SHUTDOWN_NO_QUORUM, /* staying would not help */
	SHUTDOWN_TIMED_OUT,
};

struct shutdown_view {
	const struct config *config;
	uint32_t self;
	const enum shutdown_phase *phases; /* indexed by node id; a node past the end is gone */
	size_t nr_phases;
	uint64_t waited_ms;
};

/* A node's phase after a query has ended with STATUS and, if that is 0, with ANSWER. */
enum shutdown_phase shutdown_phase_after(enum shutdown_phase before, int status, unsigned answer);
/* RET_NODE: with SHUTDOWN_WAIT and SHUTDOWN_TIMED_OUT, an unfinished node; otherwise NULL. */
enum shutdown_verdict shutdown_decide(const struct shutdown_view *v,
				      const struct config_node **ret_node);
/*
 * Calls ASK for the nodes to query now. NR_PENDING queries are unanswered. *CURSOR is 0 at first,
 * and remembers whose turn it is.
 */
void shutdown_choose(const struct shutdown_view *v, size_t nr_pending, size_t *cursor,
		     void (*ask)(void *ctx, const struct config_node *n), void *ctx);

#endif
