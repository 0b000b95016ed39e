/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/core/prefetch.h"

#include <sys/param.h>

/* A few neighbouring variables are no stream, and fetching more would take others' pages. */
enum { LENGTH_MIN = 4 };

uint32_t prefetch_window(struct prefetch *p, uint32_t page)
{
	for (struct prefetch_stream *s = p->streams; s < p->streams + PREFETCH_STREAMS; s++) {
		if (!s->length || page <= s->last || page > s->last + s->window + 1)
			continue;
		s->length += page - s->last;
		s->last = page;
		s->window = s->length < LENGTH_MIN ? 0 : MIN(s->length, PREFETCH_MAX);
		return s->window;
	}
	p->streams[p->nr_started++ % PREFETCH_STREAMS] = (struct prefetch_stream){ .last = page,
										   .length = 1 };
	return 0;
}
