/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Messages between a member and a manager in the same process. A new queue is all zero. */
#ifndef CFS_SHM_CORE_MESSAGE_QUEUE_H
#define CFS_SHM_CORE_MESSAGE_QUEUE_H

#include "wire/message.h"

struct message_queue {
	struct queued_message *head;
};

/* 0 or -errno. */
int message_queue_push(struct message_queue *q, enum msg_type type, const void *msg);
/* Passes the oldest message to DELIVER, which may change Q. False: Q was empty. */
bool message_queue_pop(struct message_queue *q,
		       void (*deliver)(void *ctx, enum msg_type type, const void *msg), void *ctx);
void message_queue_clear(struct message_queue *q);

#endif
