/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/buffer_queue.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

enum { LARGE_BYTES = 256 << 10 };

struct queued_buffer {
	struct wire_writer bytes;
	struct queued_buffer *prev, *next;
};

struct wire_writer *buffer_queue_last(const struct buffer_queue *q)
{
	return q->buffers ? &q->buffers->prev->bytes : NULL;
}

size_t buffer_queue_bytes(const struct buffer_queue *q)
{
	return q->buffers ? q->bytes_before_last + buffer_queue_last(q)->len : 0;
}

int buffer_queue_add(struct buffer_queue *q, struct wire_writer *bytes)
{
	struct queued_buffer *b = malloc(sizeof(*b));

	if (!b)
		return -ENOMEM;
	b->bytes = *bytes;
	wire_writer_init(bytes);
	q->bytes_before_last = buffer_queue_bytes(q);
	DL_APPEND(q->buffers, b);
	return 0;
}

/* A buffer that was added may have no room left, so even a small frame would copy it. */
struct wire_writer *buffer_queue_out(struct buffer_queue *q, struct wire_writer *first)
{
	struct wire_writer *last = buffer_queue_last(q) ?: first;
	const bool is_full = last->len >= LARGE_BYTES ||
			     (last->len >= WIRE_GAP_MIN && last->len == last->cap);

	return is_full && !buffer_queue_add(q, &(struct wire_writer){ 0 }) ? buffer_queue_last(q) :
									     last;
}

bool buffer_queue_take(struct buffer_queue *q, struct wire_writer *first)
{
	struct queued_buffer *b = q->buffers;

	if (!b)
		return false;
	DL_DELETE(q->buffers, b);
	if (q->buffers)
		q->bytes_before_last -= b->bytes.len;
	wire_writer_release(first);
	*first = b->bytes;
	free(b);
	return true;
}

void buffer_queue_release(struct buffer_queue *q)
{
	struct wire_writer bytes = { 0 };

	while (buffer_queue_take(q, &bytes))
		;
	wire_writer_release(&bytes);
}
