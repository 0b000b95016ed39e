/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A first-in, first-out queue that holds each page number at most once. */
#ifndef CFS_SHM_CORE_PAGE_QUEUE_H
#define CFS_SHM_CORE_PAGE_QUEUE_H

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

struct page_queue {
	uint32_t *ring;
	bool *is_queued;
	uint32_t nr_pages;
	uint64_t nr_pushed, nr_popped;
};

/* Q must be released even after a failure. */
static inline int page_queue_init(struct page_queue *q, uint32_t nr_pages)
{
	*q = (struct page_queue){ calloc(nr_pages, sizeof(*q->ring)),
				  calloc(nr_pages, sizeof(*q->is_queued)), nr_pages };
	return q->ring && q->is_queued ? 0 : -ENOMEM;
}

static inline void page_queue_release(struct page_queue *q)
{
	free(q->ring);
	free(q->is_queued);
}

static inline uint64_t page_queue_len(const struct page_queue *q)
{
	return q->nr_pushed - q->nr_popped;
}

static inline void page_queue_push(struct page_queue *q, uint32_t page)
{
	if (!q->is_queued[page])
		q->ring[q->nr_pushed++ % q->nr_pages] = page;
	q->is_queued[page] = true;
}

static inline uint32_t page_queue_pop(struct page_queue *q)
{
	uint32_t page = q->ring[q->nr_popped++ % q->nr_pages];

	q->is_queued[page] = false;
	return page;
}

#endif
