/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One user's position in a ring of events, as a stream of lines. The events that the ring holds
 * at the start come sorted by time, and later ones in the order of their arrival.
 */
#ifndef CFS_CLUSTER_EVENT_READER_H
#define CFS_CLUSTER_EVENT_READER_H

#include "cluster/events/event_ring.h"

/* Set `ring` and `uid`, and zero the rest. */
struct event_reader {
	const struct event_ring *ring;
	uint32_t uid;
	uint64_t *history; /* numbers of events */
	size_t nr_history, history_at;
	uint64_t next; /* the number of the next event after the history */
	uint64_t lost; /* not yet reported */
	struct wire_writer lines; /* not yet taken */
};

/* Starts with the ring's oldest event. Returns 0 or -ENOMEM. */
int event_reader_start(struct event_reader *r);
/* In place of that: reports a loss for REASON, and shows only the events from now on. */
void event_reader_resume(struct event_reader *r, const char *reason);
/* Passes over all events that the ring has now. */
void event_reader_skip(struct event_reader *r);
/* Returns how many bytes, up to SIZE, are ready in r->lines; or -ENOMEM. */
int event_reader_fill(struct event_reader *r, size_t size);
void event_reader_consume(struct event_reader *r, size_t len);
void event_reader_release(struct event_reader *r);

#endif
