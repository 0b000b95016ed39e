/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The newest events of a sequence, which is numbered from 0. */
#ifndef CFS_CLUSTER_EVENT_RING_H
#define CFS_CLUSTER_EVENT_RING_H

#include "cluster/events/event.h"

/* Set `size`, and zero the rest. */
struct event_ring {
	size_t size;
	uint64_t end; /* the number of the next event */
	struct event **slots;
};

/* Leaves the ring empty and usable. */
void event_ring_release(struct event_ring *ring);
/* Copies E. Without memory the event still takes a number, so readers count it as lost. */
void event_ring_add(struct event_ring *ring, const struct event *e);
/*
 * The same, unless the ring has this change from another node: then the earlier time counts. A
 * single change replaces a summary (event_sums_up()).
 */
void event_ring_merge(struct event_ring *ring, const struct event *e);
uint64_t event_ring_first(const struct event_ring *ring);
/* NULL if the event is lost, or has not happened yet. */
const struct event *event_ring_get(const struct event_ring *ring, uint64_t number);
/* Encodes the newest LIMIT events from number FROM on. Returns how many it had to leave out. */
uint64_t event_ring_encode(const struct event_ring *ring, uint64_t from, size_t limit,
			   struct wire_writer *w);

#endif
