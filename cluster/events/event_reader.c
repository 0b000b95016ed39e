/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/events/event_reader.h"

#include <errno.h>
#include <stdlib.h>

static int compare_times(const void *pa, const void *pb, void *ctx)
{
	const struct event_reader *r = ctx;
	uint64_t a = *(const uint64_t *)pa, b = *(const uint64_t *)pb;
	uint64_t time_a = event_ring_get(r->ring, a)->time_us;
	uint64_t time_b = event_ring_get(r->ring, b)->time_us;

	if (time_a != time_b)
		return time_a < time_b ? -1 : 1;
	return (a > b) - (a < b);
}

int event_reader_start(struct event_reader *r)
{
	uint64_t first = event_ring_first(r->ring);

	r->next = r->ring->end;
	r->history = calloc(r->next - first + 1, sizeof(*r->history));
	if (!r->history)
		return -ENOMEM;
	for (uint64_t n = first; n < r->next; n++)
		if (event_ring_get(r->ring, n))
			r->history[r->nr_history++] = n;
	r->lost = r->next - r->nr_history;
	qsort_r(r->history, r->nr_history, sizeof(*r->history), compare_times, r);
	return 0;
}

/* NEXT is the event behind the gap, or NULL. */
static void print_loss(struct event_reader *r, const char *reason, const struct event *next)
{
	struct event_draft d;

	event_begin(&d, EVENT_LOST);
	if (next)
		d.event.time_us = next->time_us;
	if (r->lost)
		event_add_number(&d, "count", r->lost);
	event_add(&d, "reason", reason);
	event_print(&r->lines, &d.event, r->uid);
	r->lost = 0;
}

void event_reader_skip(struct event_reader *r)
{
	r->next = r->ring->end;
}

void event_reader_resume(struct event_reader *r, const char *reason)
{
	event_reader_skip(r);
	print_loss(r, reason, NULL);
}

static bool take_number(struct event_reader *r, uint64_t *ret_number)
{
	uint64_t first = event_ring_first(r->ring);

	if (r->history_at < r->nr_history) {
		*ret_number = r->history[r->history_at++];
		return true;
	}
	if (r->next < first) {
		r->lost += first - r->next;
		r->next = first;
	}
	if (r->next == r->ring->end)
		return false;
	*ret_number = r->next++;
	return true;
}

int event_reader_fill(struct event_reader *r, size_t size)
{
	uint64_t number;

	while (r->lines.len < size && take_number(r, &number)) {
		const struct event *e = event_ring_get(r->ring, number);

		if (!e) {
			r->lost++;
			continue;
		}
		if (r->lost)
			print_loss(r, "newer events replaced them before they were read", e);
		event_print(&r->lines, e, r->uid);
	}
	return r->lines.err ? r->lines.err : (int)(r->lines.len < size ? r->lines.len : size);
}

void event_reader_consume(struct event_reader *r, size_t len)
{
	r->lines.len -= len;
	if (r->lines.len)
		memmove(r->lines.buf, r->lines.buf + len, r->lines.len);
}

void event_reader_release(struct event_reader *r)
{
	free(r->history);
	wire_writer_release(&r->lines);
}
