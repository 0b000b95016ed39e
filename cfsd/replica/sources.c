/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/sources.h"

#include <sys/param.h>

#include "cfsd/volume/data_loss.h"
#include "cfsd/volume/handover.h"

enum {
	CALL_MS = 5000,
	ABSENT_MS = 10000, /* reads wait so long for a replica that cannot be asked */
	RETRY_MIN_MS = 200,
	RETRY_MAX_MS = 60000,
	LOOKS = 64, /* in one search for an attempt that is due */
};

bool source_is_trusted(const struct volume *v)
{
	return !v->closed && v->store && repl_copy(v->repl) == LEASE_COPY_WHOLE &&
	       !v->store_broken && !v->distrust && !v->recovering && !v->resync;
}

bool source_may_answer(const struct volume *v, const struct rpc_conn *conn)
{
	return source_is_trusted(v) && (v->serves || conn == v->following.conn);
}

struct rpc_conn *source_conn(const struct volume *v, uint32_t node)
{
	for (size_t i = 0; v->serves && i < v->nr_followers; i++) {
		const struct follower *f = &v->followers[i];

		if (f->node == node && !f->attach && !f->copies)
			return f->conn;
	}
	/* Until the server has accepted this replica's position, their histories may differ. */
	if (v->serves || v->following.node != node || v->following.told_free == UINT64_MAX)
		return NULL;
	return v->following.conn;
}

struct rpc_conn *source_any_conn(const struct volume *v, uint32_t node)
{
	for (size_t i = 0; v->serves && i < v->nr_followers; i++)
		if (v->followers[i].node == node && !v->followers[i].attach)
			return v->followers[i].conn;
	return source_conn(v, node);
}

uint32_t source_bit(const struct volume *v, uint32_t node)
{
	const struct config_fs *fs = repl_config(v->repl);

	for (size_t i = 0; i < fs->nr_members; i++)
		if (fs->members[i] == node)
			return 1U << i;
	return 0;
}

bool source_ask_next(struct volume *v, struct source_round *round, enum msg_type type,
		     const void *req, struct errand e)
{
	const struct config_fs *fs = repl_config(v->repl);

	e.timeout_ms = CALL_MS;
	e.number = store_position(v->store).lsn;
	for (size_t i = 0; i < fs->nr_members; i++) {
		e.node = fs->members[i];
		if (round->asked & (1U << i))
			continue;
		/* Blocks can be checked against our checksums, so any replica may give them. */
		e.conn = type == MSG_replica_blocks ? source_any_conn(v, e.node) :
						      source_conn(v, e.node);
		round->asked |= 1U << i;
		if (e.conn && errand_call(v, type, req, e) == 0)
			return true;
	}
	return false;
}

bool source_is_current(struct volume *v, const struct errand *e, struct wire_logpos pos)
{
	return e->number <= pos.lsn && pos.lsn <= store_position(v->store).lsn;
}

void *source_next_due(struct volume *v, source_next_fn *next)
{
	for (int i = 0; i < LOOKS; i++) {
		const struct heal_attempts *attempts = NULL;
		void *item = next(v->store, &attempts);

		if (!item || attempts->next_ms <= volume_now_ms(v))
			return item;
	}
	return NULL;
}

/* The pause grows with the time for which the bytes have been missing. */
bool source_fail(struct volume *v, const struct source_round *round, struct heal_attempts *a)
{
	uint64_t now = volume_now_ms(v);
	bool was_lost = a->is_lost;

	a->failed_ms = now;
	a->next_ms = now + MIN(MAX(now - a->first_ms, RETRY_MIN_MS), RETRY_MAX_MS);
	a->is_lost = round->nr_lacking + 1 == repl_config(v->repl)->nr_members;
	a->are_all_asked = (size_t)__builtin_popcount(round->answered) + 1 >=
			   repl_config(v->repl)->nr_members;
	if (v->serves)
		request_retry_all(v, WAIT_ROOM);
	if (v->serves && a->is_lost && !was_lost)
		data_loss_note(v, LOSS_BLOCKS);
	return a->is_lost && !was_lost;
}

bool source_is_worth_waiting(struct request *r, const struct heal_attempts *a, bool *ret_is_urgent)
{
	struct volume *v = r->v;
	uint64_t now = volume_now_ms(v);

	*ret_is_urgent = false;
	if (repl_config(v->repl)->nr_members == 1)
		return false;
	if (!r->missing_ms)
		r->missing_ms = now;
	/* An attempt that failed before R came does not count: a replica may be back since. */
	if (a->failed_ms >= r->missing_ms) {
		/* A member that is being copied is itself among those that cannot be asked. */
		if (a->is_lost || r->kind->type == MSG_copy_data ||
		    r->kind->type == MSG_copy_blocks)
			return false;
		if (now >= a->first_ms + ABSENT_MS && !handover_is_under_way(v))
			return false;
	}
	*ret_is_urgent = a->failed_ms < r->missing_ms || now >= a->failed_ms + RETRY_MIN_MS;
	return true;
}
