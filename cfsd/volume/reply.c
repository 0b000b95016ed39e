/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/reply.h"

#include <errno.h>
#include <utlist.h>

#include "cfsd/volume/handover.h"
#include "cfsd/volume/loss.h"

/* Takes those tokens out of the reply that were revoked since their grant. One that is replayed has no stamps, and so brings none. */
static void check_tokens(struct request *r)
{
	struct op_outcome out = op_outcome(r->kind->type, r->msg, r->rep);
	struct volume *v = r->v;

	for (size_t i = 0; i < OP_GRANTS_MAX && out.grants[i].tokens; i++)
		*out.grants[i].tokens &= move_grants(v->move.core) ? token_still(v->serving->tokens, &r->stamps[i]) : 0;
}

static void finish_own(struct request *r, int status)
{
	void (*finish)(struct volume *v, int status) = r->finish;
	struct volume *v = r->v;

	r->finish = NULL;
	request_take(r);
	finish(v, status);
}

void reply_now(struct request *r, int status)
{
	/* Every answer passes here. Without the lease another may serve by now, and what is known here may be old. */
	if (!volume_may_answer(r->v))
		status = -EREMCHG;
	if (r->finish) {
		finish_own(r, status);
		return;
	}
	if (!status)
		check_tokens(r);
	request_free_slot(r);
	if (status == -EREMCHG && handover_is_under_way(r->v) && !r->counted) {
		/* The mount could only ask again until it hears who serves. Should the move fail, the message begins anew here. */
		struct request *again = request_begin(r->v, r->kind, r->rq, r->msg);

		if (again)
			request_keep(again, REQUEST_KEEP_MS);
	} else {
		rpc_reply(r->rq, status, r->rep);
	}
	request_take(r);
}

static bool reads_committed_file(const struct request *r)
{
	const struct serving *s = r->v->serving;

	return r->needs.local && r->needs.bytes.ino && read_wait_lsn(&s->read_wait, r->needs.bytes.ino) <= s->committed;
}

/* The reply may tell of any inode that exists by now. */
static void note_known(const struct request *r)
{
	struct session_kernel *k = r->session && r->v->serves ? session_kernel(r->v->serving->sessions, r->session) : NULL;

	if (k)
		k->known_below = store_view(r->v->store)->counters.next_ino;
}

void reply_when_committed(struct request *r, int status)
{
	struct volume *v = r->v;

	note_known(r);
	/* What this copy cannot tell is no error of the application's while another copy is good: it is asked again there. */
	if (status < 0)
		loss_hand_over(v);
	if (status < 0 && store_is_unreadable(v->store) && handover_is_under_way(v))
		status = -EREMCHG;
	r->status = status;
	r->lsn = store_position(v->store).lsn;
	request_free_slot(r);
	if (v->serves && !status && reads_committed_file(r))
		reply_now(r, 0);
	else if (v->serves)
		request_wait(r, WAIT_COMMIT);
	else
		reply_now(r, -EREMCHG);
}

void reply_refuse(struct volume *v, enum request_wait wait, uint64_t session)
{
	struct request *r, *next;

	DL_FOREACH_SAFE(v->queues[wait], r, next) {
		if (session && r->session != session)
			continue;
		if (wait == WAIT_TOKENS)
			token_cancel(v->serving->tokens, r);
		/* A lock that cannot be cancelled is decided, and its answer is among the core's actions. */
		if (wait != WAIT_LOCK || lock_cancel(v->serving->locks, r, volume_patience_ms(v)))
			reply_now(r, -EREMCHG);
	}
}

void reply_refuse_restated(struct volume *v, uint64_t session)
{
	struct request *r, *next;

	for (enum request_wait wait = WAIT_MOVE; wait <= WAIT_TURN; wait++) {
		DL_FOREACH_SAFE(v->queues[wait], r, next) {
			if (wait == WAIT_LOCK || !r->needs.restated || ((const struct wire_ophdr *)r->msg)->session != session)
				continue;
			if (wait == WAIT_TOKENS)
				token_cancel(v->serving->tokens, r);
			request_refuse(r, -EREMCHG);
		}
	}
}

void reply_refuse_waiting(struct volume *v)
{
	for (enum request_wait wait = WAIT_TOKENS; wait < WAIT_COMMIT; wait++)
		reply_refuse(v, wait, 0);
}
