/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/promotion.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "migrate/memory/batch.h"
#include "migrate/pair/notice.h"
#include "migrate/pair/undo.h"
#include "wire/errors.h"

enum { TIMEOUT_MS = 120000 };

static void answered(void *ctx, int status, const void *rep);

static void ask(struct promotion *p, enum msg_type type, const void *req)
{
	p->type = type;
	service_call(p->svc, p->svc->conf.node_id, type, req, TIMEOUT_MS, answered, p);
}

static void finish(struct promotion *p)
{
	const struct job_event e = { *p->reason ? EVENT_PAIR_LOST : EVENT_PAIR_TAKEOVER,
				     p->begin.job,
				     p->begin.cpid,
				     p->begin.home,
				     p->primary,
				     p->svc->conf.node_id,
				     &p->identity };
	const struct guest *g = guest_by_id(p->svc, p->begin.job);

	pairs_report(p->svc, &e, *p->reason ? p->reason : NULL);
	if (g && !*p->reason)
		pair_notices_add(g, p->primary);
	free(p->batch);
	p->done(p->ctx);
}

static void decide(struct promotion *p, const char *failure)
{
	snprintf(p->reason, sizeof(p->reason), "%s", failure);
	p->decide = (struct msg_move_decide_req){ p->term, !*failure };
	ask(p, MSG_move_decide, &p->decide);
}

/* Then move_restore, which waits in `next`. */
static void send_pages(struct promotion *p)
{
	const ssize_t len = p->batch ? replica_take_batch(p->replica, p->batch) : -ENOMEM;

	p->put = (struct msg_pages_put_req){ p->term, { p->batch, (uint32_t)len } };
	if (len < 0)
		decide(p, strerror((int)-len));
	else if (len)
		ask(p, MSG_pages_put, &p->put);
	else
		ask(p, MSG_move_restore, &p->next.req);
}

static void send_next(struct promotion *p)
{
	if (recording_next(&p->recording, &p->next) != 1) {
		decide(p, "the epoch is incomplete");
		return;
	}
	if (p->next.type == MSG_move_chunk) {
		p->next.req.chunk.move = p->term;
		p->has_page_list |= !strcmp(p->next.req.chunk.file, PAGES_FILE);
	}
	if (p->next.type == MSG_move_restore && p->has_page_list)
		ask(p, MSG_pages_open, &p->open);
	else
		ask(p, p->next.type, &p->next.req);
}

static const char *refusal(uint32_t error, const char *reason)
{
	return error && !*reason ? strerror(-wire_status_to_errno((uint16_t)error)) : reason;
}

/* "" if the request has succeeded. */
static const char *refusal_in(enum msg_type type, const void *rep)
{
	const struct msg_move_begin_rep *begin = rep;
	const struct msg_move_file_rep *file = rep;
	const struct msg_move_restore_rep *restore = rep;

	switch ((int)type) {
	case MSG_move_begin:
		return refusal(begin->error, begin->reason);
	case MSG_move_file:
		return refusal(file->error, file->reason);
	case MSG_move_restore:
		return refusal(restore->error, restore->reason);
	case MSG_move_dirs:
		return ((const struct msg_move_dirs_rep *)rep)->reason;
	case MSG_move_address:
		return ((const struct msg_move_address_rep *)rep)->reason;
	case MSG_pages_open:
		return ((const struct msg_pages_open_rep *)rep)->problem;
	default:
		return "";
	}
}

static void answered(void *ctx, int status, const void *rep)
{
	struct promotion *p = ctx;
	const char *failure = status ? wire_error_text(status) : refusal_in(p->type, rep);

	if (p->type == MSG_move_decide) {
		if (p->decide.commit)
			snprintf(p->reason, sizeof(p->reason), "%s", failure);
		finish(p);
	} else if (p->type == MSG_move_begin && !status &&
		   wire_status_to_errno(
			   (uint16_t)((const struct msg_move_begin_rep *)rep)->error) ==
			   -EHOSTUNREACH) {
		ask(p, MSG_move_begin,
		    &p->begin); /* Each attempt waits some seconds for a quorum. */
	} else if (*failure || p->type == MSG_move_restore) {
		decide(p, failure);
	} else if (p->type == MSG_pages_open || p->type == MSG_pages_put) {
		send_pages(p);
	} else {
		send_next(p);
	}
}

/* [worker] */
static void roll_back(uv_work_t *work)
{
	struct promotion *p = work->data;

	if (!undo_roll_back(&(struct undo_log){ p->svc->conf.cfs_type, p->term }, p->epoch,
			    p->reason))
		*p->reason = 0;
}

static void rolled_back(uv_work_t *work, int status)
{
	struct promotion *p = work->data;

	(void)status;
	if (*p->reason)
		finish(p);
	else
		ask(p, MSG_move_begin, &p->begin);
}

static void read_begin(struct promotion *p)
{
	recording_next(&p->recording, &p->next); /* The standby has checked it. */
	p->begin = p->next.req.begin;
}

void promotion_decline(struct promotion *p, const char *reason)
{
	read_begin(p);
	snprintf(p->reason, sizeof(p->reason), "it is not taken over from %s: %.*s",
		 service_node_name(p->svc, p->primary), UNDO_REASON_MAX, reason);
	pairs_report(p->svc,
		     &(struct job_event){ EVENT_PAIR_UNPROTECTED, p->begin.job, p->begin.cpid,
					  p->begin.home, 0, p->svc->conf.node_id, &p->identity },
		     p->reason);
}

void promotion_start(struct promotion *p)
{
	read_begin(p);
	p->open.move = p->term;
	p->batch = malloc(BATCH_MAX);
	p->work.data = p;
	uv_queue_work(p->svc->loop, &p->work, roll_back, rolled_back);
}
