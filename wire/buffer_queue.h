/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Buffers of frames that wait behind a stream's first buffer. One buffer for all of them would copy
 * bulk data whenever it grows, and whenever its front has been sent.
 */
#ifndef CFS_WIRE_BUFFER_QUEUE_H
#define CFS_WIRE_BUFFER_QUEUE_H

#include "wire/codec.h"

struct queued_buffer;

/* All zero is empty. */
struct buffer_queue {
	struct queued_buffer *buffers;
	size_t bytes_before_last;
};

/* Where the next frame goes: FIRST, the last buffer, or a new one if that is large. */
struct wire_writer *buffer_queue_out(struct buffer_queue *q, struct wire_writer *first);
/* NULL if the queue is empty. */
struct wire_writer *buffer_queue_last(const struct buffer_queue *q);
/* Takes BYTES, and leaves an empty writer. 0, or -ENOMEM with BYTES unchanged. */
int buffer_queue_add(struct buffer_queue *q, struct wire_writer *bytes);
/* Replaces FIRST with the oldest buffer. False: there is none, and FIRST stays. */
bool buffer_queue_take(struct buffer_queue *q, struct wire_writer *first);
size_t buffer_queue_bytes(const struct buffer_queue *q);
void buffer_queue_release(struct buffer_queue *q);

#endif
