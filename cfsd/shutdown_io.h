/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells other nodes whether this machine is shutting down, asks them the same, and waits as
 * core/shutdown.h decides. Loop thread only.
 */
#ifndef CFS_CFSD_SHUTDOWN_IO_H
#define CFS_CFSD_SHUTDOWN_IO_H

#include "cfsd/cfsd.h"
#include "cfsd/core/shutdown.h"

struct shutdown {
	struct cfsd *cfsd;
	void (*done)(struct cfsd *d);
	bool is_finished; /* this node's phase is PHASE_FINISHED */
	bool is_waiting;
	uint64_t start_ms;
	uint32_t awaited; /* the node that the log named last */
	uv_timer_t timer;
	struct peers *peers;
	/* Both are indexed by node id. */
	enum shutdown_phase *phases;
	struct shutdown_query *queries;
	size_t nr_phases;
	size_t nr_pending, cursor; /* for shutdown_choose() */
};

/* After cfsd_start(). */
void shutdown_init(struct shutdown *s, struct cfsd *d);
/* Calls DONE once, when cfsd may stop: before it returns, unless the machine is shutting down. */
void shutdown_wait(struct shutdown *s, void (*done)(struct cfsd *d));
/* Ends a wait at once; does nothing if there is none. */
void shutdown_end_wait(struct shutdown *s);
/* After the loop has ended: replies may arrive until then. */
void shutdown_release(struct shutdown *s);

#endif
