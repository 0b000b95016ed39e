/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/core/chunk_queue.h"

#include <stdlib.h>
#include <utlist.h>

void chunk_queue_release(struct chunk_queue *q)
{
	table_drain(&q->by_chunk, free);
	*q = (struct chunk_queue){ 0 };
}

void chunk_queue_add(struct chunk_queue *q, uint64_t ino, uint64_t index, uint64_t written_ms)
{
	const uint64_t key = ino * UINT64_C(0x9e3779b97f4a7c15) + index;
	struct queued_chunk *c = table_find(&q->by_chunk, key);

	while (c && (c->ino != ino || c->index != index))
		c = table_next(&c->link);
	if (c && !written_ms)
		return;
	if (c) {
		DL_DELETE(q->first, c);
	} else {
		c = q->by_chunk.nr < CHUNK_QUEUE_MAX ? malloc(sizeof(*c)) : NULL;
		q->has_dropped |= !c;
		if (!c)
			return;
		*c = (struct queued_chunk){ .ino = ino, .index = index };
		table_add(&q->by_chunk, &c->link, key);
	}
	c->written_ms = written_ms;
	if (written_ms)
		DL_APPEND(q->first, c);
	else
		DL_PREPEND(q->first, c);
}

bool chunk_queue_take(struct chunk_queue *q, uint64_t quiet_ms, uint64_t now_ms, uint64_t *ret_ino,
		      uint64_t *ret_index)
{
	struct queued_chunk *c = q->first;

	if (!c || (c->written_ms && now_ms < c->written_ms + quiet_ms))
		return false;
	*ret_ino = c->ino;
	*ret_index = c->index;
	table_remove(&q->by_chunk, &c->link);
	DL_DELETE(q->first, c);
	free(c);
	return true;
}
