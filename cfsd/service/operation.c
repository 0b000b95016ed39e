/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A file operation takes effect: on the store, on what its session holds, and on the tokens; all as its row of ops.def says. */
#include "cfsd/service/operation.h"

#include "cfsd/clients/grown.h"
#include "cfsd/objects/fetch.h"
#include "cfsd/quota/ledger_io.h"
#include "cfsd/quota/quota_io.h"
#include "cfsd/clients/replay.h"
#include "cfsd/clients/running.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/conflicts.h"
#include "cfsd/volume/reply.h"
#include "cfsd/replica/sync.h"
#include "cfsd/clients/token_io.h"
#include "cfsd/service/walk_io.h"

static void release(struct volume *v, uint64_t session, uint64_t ino)
{
	struct serving *s = v->serving;

	session_release(s->sessions, session, ino);
	if (session_holds(s->sessions, session, ino))
		return;
	lock_released(s->locks, session, ino, volume_patience_ms(v));
	token_released(s->tokens, session, ino);
	token_io_not_late(v, session, ino);
}

static int take_effect(struct request *r)
{
	struct op_outcome out = op_outcome(r->kind->type, r->msg, r->rep);
	struct volume *v = r->v;
	int s = out.opens ? session_hold(v->serving->sessions, r->session, out.opens) : 0;

	/* A change that changes nothing (a file renamed to itself) needs no record: that is found out again if it comes again. */
	if (!s && r->has_slot && !txn_is_empty(&v->txn)) {
		grown_watch(r);
		s = replay_commit(r);
		if (s < 0 && out.opens)
			session_release(v->serving->sessions, r->session, out.opens);
	}
	/* A restore has no session, and begins anew after a failover. */
	if (!s && !r->session && !txn_is_empty(&v->txn)) {
		grown_watch(r);
		s = commit_txn(v, 0);
	}
	txn_clear(&v->txn);
	if (s < 0)
		return s;
	r->counted = out.opens || r->needs.closes;
	walk_io_note(r, &out);
	if (out.syncs)
		r->needs.syncs = out.syncs;
	if (out.parts)
		fetch_note_told(v, *out.parts);
	if (r->needs.whole)
		ledger_io_look(v);
	if (r->needs.conflict)
		conflicts_announce(v, r->needs.conflict);
	if (out.told)
		recent_note(v->serving->told, out.told, r->session, volume_now_ms(v));
	late_note(v->serving->late_pages, r->session, out.bytes.ino ? &out.bytes : &r->needs.bytes, op_is_change(r->kind->type));
	if (r->needs.closes)
		release(v, r->session, r->needs.closes);
	return token_io_grant(r);
}

void operation_run(struct request *r)
{
	int s = r->needs.by == OP_BY_WORKER ? quota_io_answer(r) : take_effect(r);

	if (s >= 0 && running_ask(r))
		return;
	if (s < 0 || r->needs.by == OP_BY_VIEW)
		reply_when_committed(r, s);
	else if (r->needs.by == OP_BY_SYNC)
		sync_start(r);
}
