/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The node's recent events, in memory: those that cfs-migrated posts, and the changes of the
 * configuration. Mounts fetch them for cluster/events. See docs/design/events.md.
 */
#ifndef CFS_CFSD_EVENT_LOG_H
#define CFS_CFSD_EVENT_LOG_H

#include "cfsd/cfsd.h"
#include "cluster/client/event_outbox.h"

struct event_log {
	uint64_t id; /* differs after each start of cfsd */
	uint32_t node;
	/* Two rings, so that a user's jobs cannot push out the events of nodes and filesystems. */
	struct event_ring local, changes;
	const struct config *seen;
	struct event_outbox for_hooks;
	struct event_waiter *waiters;
	uv_timer_t timer; /* runs only while there are waiters */
};

/* Before cfsd_start(), which replaces the stored configuration. LOG must be zeroed. */
void event_log_init(struct event_log *log, const struct cfsd *d);
/* Returns 0 or -errno. */
int event_log_serve(struct event_log *log, struct cfsd *d);
void event_log_follow(struct event_log *log, const struct config *config);
/* Records an event of cfsd's own, and has cfs-migrated run its hooks. */
void event_log_add(struct event_log *log, const struct event *e);
void event_log_release(struct event_log *log);

#endif
