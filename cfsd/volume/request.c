/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/request.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

struct request *request_begin(struct volume *v, const struct message_kind *kind, struct rpc_req *rq, const void *msg)
{
	struct request *r = calloc(1, sizeof(*r) + msg_info((uint16_t)kind->type)->rep_size);

	if (!r) {
		rpc_reply(rq, -ETIMEDOUT, NULL);
		return NULL;
	}
	*r = (struct request){ .v = v, .kind = kind, .refs = 1, .rq = rq, .msg = msg, .rep = r + 1 };
	r->needs = op_needs(kind->type, msg);
	wire_writer_init(&r->scratch);
	v->nr_requests++;
	return r;
}

void request_unref(struct request *r)
{
	if (--r->refs)
		return;
	wire_writer_release(&r->scratch);
	wire_writer_release(&r->fetched.parts);
	reading_free(r->reading);
	free(r->own);
	free(r->text);
	free(r);
}

void request_wait(struct request *r, enum request_wait wait)
{
	if (r->wait != WAIT_NOT)
		DL_DELETE(r->v->queues[r->wait], r);
	r->wait = wait;
	if (wait != WAIT_NOT)
		DL_APPEND(r->v->queues[wait], r);
}

void request_retry_all(struct volume *v, enum request_wait wait)
{
	while (v->queues[wait])
		request_wait(v->queues[wait], WAIT_TURN);
}

void request_keep(struct request *r, uint32_t ms)
{
	r->until_ms = volume_now_ms(r->v) + ms;
	request_wait(r, WAIT_MOVE);
}

bool request_is_patient(struct request *r)
{
	enum { PATIENCE_MS = 5000 };

	if (!r->no_room_ms)
		r->no_room_ms = volume_now_ms(r->v);
	return volume_now_ms(r->v) < r->no_room_ms + PATIENCE_MS;
}

void request_free_slot(struct request *r)
{
	if (r->has_slot)
		session_slot_abort(r->v->serving->sessions, r->session, ((const struct wire_ophdr *)r->msg)->slot);
	r->has_slot = false;
}

struct rpc_req *request_take(struct request *r)
{
	struct rpc_req *rq = r->rq;

	request_free_slot(r);
	request_wait(r, WAIT_NOT);
	r->v->nr_requests--;
	r->rq = NULL;
	request_unref(r);
	return rq;
}

void request_refuse(struct request *r, int status)
{
	rpc_reply(request_take(r), status, NULL);
}
