/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/core/message_queue.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

struct queued_message {
	enum msg_type type;
	struct wire_writer bytes;
	struct queued_message *prev, *next;
	uint64_t msg[]; /* Its blobs point into `bytes`. */
};

static void message_free(struct queued_message *m)
{
	wire_writer_release(&m->bytes);
	free(m);
}

int message_queue_push(struct message_queue *q, enum msg_type type, const void *msg)
{
	const struct msg_info *info = msg_info((uint16_t)type);
	struct queued_message *m = calloc(1, sizeof(*m) + info->req_size);
	int r;

	if (!m)
		return -ENOMEM;
	m->type = type;
	wire_writer_init(&m->bytes);
	m->bytes.level = LEVEL_NEWEST;
	r = info->encode_req(&m->bytes, msg);
	if (!r && m->bytes.len) {
		struct wire_reader reader = { m->bytes.buf, m->bytes.buf + m->bytes.len };

		r = info->decode_req(&reader, m->msg);
	}
	if (r < 0)
		message_free(m);
	else
		DL_APPEND(q->head, m);
	return r;
}

bool message_queue_pop(struct message_queue *q,
		       void (*deliver)(void *ctx, enum msg_type type, const void *msg), void *ctx)
{
	struct queued_message *m = q->head;

	if (!m)
		return false;
	DL_DELETE(q->head, m);
	deliver(ctx, m->type, m->msg);
	message_free(m);
	return true;
}

void message_queue_clear(struct message_queue *q)
{
	struct queued_message *m, *next;

	DL_FOREACH_SAFE(q->head, m, next)
		message_free(m);
	q->head = NULL;
}
