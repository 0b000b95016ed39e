/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/events/event_ring.h"

#include <stdlib.h>

void event_ring_release(struct event_ring *ring)
{
	for (size_t i = 0; ring->slots && i < ring->size; i++)
		free(ring->slots[i]);
	free(ring->slots);
	*ring = (struct event_ring){ .size = ring->size };
}

static void put(struct event_ring *ring, uint64_t number, const struct event *e)
{
	size_t at = number % ring->size, text_size = strlen(e->text) + 1;
	struct event *copy;

	if (!ring->slots)
		ring->slots = calloc(ring->size, sizeof(struct event *));
	if (!ring->slots)
		return;
	free(ring->slots[at]);
	ring->slots[at] = copy = malloc(sizeof(*copy) + text_size);
	if (!copy)
		return;
	*copy = *e;
	copy->text = memcpy(copy + 1, e->text, text_size);
}

void event_ring_add(struct event_ring *ring, const struct event *e)
{
	put(ring, ring->end++, e);
}

uint64_t event_ring_first(const struct event_ring *ring)
{
	return ring->end > ring->size ? ring->end - ring->size : 0;
}

static struct event *find(const struct event_ring *ring, uint64_t number)
{
	if (!ring->slots || number < event_ring_first(ring) || number >= ring->end)
		return NULL;
	return ring->slots[number % ring->size];
}

const struct event *event_ring_get(const struct event_ring *ring, uint64_t number)
{
	return find(ring, number);
}

/* A wide range of versions would also match a later change of the same kind. */
static void narrow(struct event *known, const struct event *e)
{
	known->since = e->since > known->since ? e->since : known->since;
	known->version = e->version < known->version ? e->version : known->version;
	known->time_us = e->time_us < known->time_us ? e->time_us : known->time_us;
}

void event_ring_merge(struct event_ring *ring, const struct event *e)
{
	for (uint64_t n = event_ring_first(ring); e->version && n < ring->end; n++) {
		struct event *known = find(ring, n);

		if (!known)
			continue;
		if (event_is_same_change(known, e))
			narrow(known, e);
		else if (event_sums_up(known, e))
			put(ring, n, e);
		else if (!event_sums_up(e, known))
			continue;
		return;
	}
	event_ring_add(ring, e);
}

uint64_t event_ring_encode(const struct event_ring *ring, uint64_t from, size_t limit,
			   struct wire_writer *w)
{
	uint64_t missing = from < ring->end ? ring->end - from : 0;

	if (limit > ring->size)
		limit = ring->size;
	for (uint64_t n = missing > limit ? ring->end - limit : from; n < ring->end; n++) {
		const struct event *e = find(ring, n);

		if (e && event_encode(w, e) == 0)
			missing--;
	}
	return missing;
}
