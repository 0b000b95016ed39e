/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A volume while its node serves it: what was applied, what is committed, who is answered. The order of things:
 *
 *   request_handle -> (tokens) -> op_execute -> volume_commit_txn -> the core -> SEND to members
 *   ... acknowledgements -> the core -> COMMIT -> volume_committed -> replies
 *
 * Only who serves may commit, and nobody from inside the core's actions: README.md, "Who commits when".
 */
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <utlist.h>

#include "cfsd/handover.h"
#include "cfsd/volume.h"
#include "common/log.h"
#include "common/nsec.h"
#include "fs/walk.h"

/* So often it is looked whether there is anything to walk through. */
enum { WALK_LOOK_MS = 500 };

/* ---- sessions and tokens ---- */

static void let_go(void *ctx, uint64_t ino)
{
	struct volume *v = ctx;
	uint64_t *more;

	if (v->nr_reap == v->cap_reap) {
		size_t cap = v->cap_reap ? 2 * v->cap_reap : 64;

		more = realloc(v->reap, cap * sizeof(*more));
		if (!more) {
			/* All leftovers are looked through instead. */
			v->orphans_due = true;
			return;
		}
		v->reap = more;
		v->cap_reap = cap;
	}
	v->reap[v->nr_reap++] = ino;
}

bool volume_is_open(struct volume *v, uint64_t ino)
{
	/* One that has not come back yet may hold anything. */
	return !sessions_settled(v->sessions) || session_is_open(v->sessions, ino);
}

static bool is_open(void *ctx, uint64_t ino)
{
	return volume_is_open(ctx, ino);
}

static int make_sessions(struct volume *v)
{
	struct session_conf sc = { .expire_ms = v->svc->conf.expire_ms, .linger_ms = 1000 };
	struct token_conf tc = { .revoke_ms = TIME_REVOKE_MS, .fresh_ms = TIME_SILENCE_MS, .max_grants = 100000 };
	struct lock_conf lc = { .recall_ms = TIME_REVOKE_MS, .keep_ms = 5000, .quiet = 16 };
	int r = sessions_new(&sc, let_go, v, &v->sessions);

	if (!r)
		r = tokens_new(&tc, &token_io_events, v, &v->tokens);
	if (!r)
		r = recent_new(&v->told);
	if (!r)
		r = recent_new(&v->refused);
	if (!r)
		r = locks_new(&lc, &v->locks);
	return r;
}

void volume_forget(struct volume *v)
{
	sessions_free(v->sessions);
	tokens_free(v->tokens);
	late_end(&v->late_pages, 0);
	recent_free(v->told);
	recent_free(v->refused);
	v->sessions = NULL;
	locks_free(v->locks);
	v->tokens = NULL;
	v->told = NULL;
	v->refused = NULL;
	v->locks = NULL;
	batch_release(&v->notes);
	v->nr_reap = 0;
}

void volume_fence(struct volume *v, uint64_t session)
{
	session_fence(v->sessions, session, volume_now_ms(v));
	move_session_gone(v, session);
	token_detach_session(v->tokens, session, volume_now_ms(v));
	lock_io_detach(v, session);
}

int volume_start(struct volume *v, uint64_t epoch, bool fresh)
{
	int r = 0;

	v->epoch = epoch;
	if (!fresh && v->sessions) {
		quota_io_start(v, false);
		v->serving = true;
		sync_check(v);
		return 0;
	}
	volume_forget(v);
	r = make_sessions(v);
	if (!r)
		r = volume_restore_sessions(v);
	if (!r)
		r = quota_io_start(v, true);
	if (r < 0) {
		log_error("fs", "%s: its sessions cannot be read: %s", v->name, strerror(-r));
		volume_forget(v);
		return r;
	}
	v->generation++;
	v->first_epoch = epoch;
	v->committed = repl_committed(v->repl);
	v->orphans_due = true;
	v->serving = true;
	move_started(v);
	return 0;
}

void volume_refuse_waiting(struct volume *v)
{
	struct request *r, *next;

	quota_io_stop(v);
	sync_stop(v);
	DL_FOREACH_SAFE(v->waiting, r, next) {
		token_cancel(v->tokens, r);
		if (r->change)
			session_slot_abort(v->sessions, r->session, r->slot);
		DL_DELETE(v->waiting, r);
		request_reply(r, -EREMCHG);
	}
	grown_refuse(v);
	lock_io_refuse(v);
}

void volume_stop(struct volume *v)
{
	struct request *r, *next;

	quota_io_stop(v); /* while its clock still runs */
	v->serving = false;
	v->stopped_ms = volume_now_ms(v);
	volume_refuse_waiting(v);
	DL_FOREACH_SAFE(v->held, r, next) {
		DL_DELETE(v->held, r);
		request_reply(r, -EREMCHG);
	}
	lock_io_run(v);
}

/* ---- changes ---- */

void volume_env(struct volume *v, struct wire_writer *scratch, struct op_env *ret_env)
{
	*ret_env = (struct op_env){
		.store = v->store,
		.pos = { .epoch = v->epoch, .lsn = store_position(v->store).lsn + 1 },
		.now_ns = nsec_now(),
		.served_ms = quota_io_clock(v),
		.is_open = is_open,
		.is_open_ctx = v,
		.room = { volume_space, v },
		.scratch = scratch,
	};
}

int volume_commit_txn(struct volume *v)
{
	struct wire_logpos prev = store_position(v->store);
	struct record rec = {
		.prev = prev,
		.pos = { .epoch = v->epoch, .lsn = prev.lsn + 1 },
		.batch = v->txn.meta.buf,
		.batch_len = v->txn.meta.len,
		.extents = v->txn.extents.buf,
		.extents_len = v->txn.extents.len,
	};
	struct repl_event ev = { .type = REPL_EV_MADE, .pos = rec.pos };
	int r;

	/* The lease may have ended since the operation began: in a commit of another that it woke, say. */
	if (!v->serving || v->stepping) {
		txn_clear(&v->txn);
		return -EREMCHG;
	}
	r = store_apply(v->store, &rec);
	if (r < 0) {
		log_error("fs", "%s: this copy is broken: %s", v->name, strerror(-r));
		v->store_broken = true;
		ev.type = REPL_EV_BROKEN;
		r = -EREMCHG;
	} else {
		/* Without memory the log is empty: members will be found missing something, and copy. */
		repl_log_append(v->log, &rec);
	}
	txn_clear(&v->txn);
	volume_step(v, &ev);
	return r;
}

void volume_note(struct volume *v, const struct meta_key *k, const void *val, size_t len)
{
	if ((val ? batch_put(&v->notes, k->b, k->len, val, len) : batch_del(&v->notes, k->b, k->len)) < 0)
		abort(); /* out of memory: the next server would give away what is held */
}

int volume_commit_notes(struct volume *v)
{
	struct batch *notes = &v->notes;
	size_t len = notes->len;
	int r;

	if (!len)
		return 0;
	txn_clear(&v->txn);
	r = batch_append(&v->txn.meta, notes->buf, len);
	if (!r)
		r = volume_commit_txn(v);
	txn_clear(&v->txn);
	if (r < 0)
		return -EREMCHG;
	/* More may have come meanwhile. */
	notes->len -= len;
	memmove(notes->buf, notes->buf + len, notes->len);
	return 0;
}

void volume_committed(struct volume *v, uint64_t lsn)
{
	struct request *r;

	v->committed = lsn;
	while ((r = v->held) && r->lsn <= v->committed) {
		DL_DELETE(v->held, r);
		request_reply(r, r->status);
	}
	sync_check(v);
}

/* ---- what nobody holds any more ---- */

static void reap_one(struct volume *v, uint64_t ino)
{
	struct op_env env;
	int r;

	if (session_is_open(v->sessions, ino))
		return;
	volume_env(v, NULL, &env);
	r = op_reap(&env, ino, &v->txn);
	if (r == 0 && !txn_is_empty(&v->txn))
		r = volume_commit_txn(v);
	txn_clear(&v->txn);
	if (r < 0 && r != -ENOENT && r != -EREMCHG)
		log_error("fs", "%s: inode %" PRIu64 " cannot be freed: %s", v->name, ino, strerror(-r));
}

static int note_orphan(void *ctx, uint64_t ino)
{
	let_go(ctx, ino);
	return 0;
}

void volume_reap(struct volume *v)
{
	if (v->serving)
		volume_count_absence(v);
	if (!v->serving || (!v->nr_reap && !v->orphans_due) || !sessions_settled(v->sessions))
		return;
	if (v->orphans_due) {
		v->orphans_due = false;
		op_orphans(v->store, note_orphan, v);
	}
	while (v->serving && v->nr_reap)
		reap_one(v, v->reap[--v->nr_reap]);
}

/* ---- what is to be done to many inodes ---- */

void volume_walk(struct volume *v)
{
	uint64_t now = volume_now_ms(v);
	struct op_env env;
	int r;

	if (!v->serving || now < v->walk_at_ms)
		return;
	volume_env(v, NULL, &env);
	txn_clear(&v->txn);
	r = walk_step(&env, &v->txn);
	if (r > 0)
		volume_commit_txn(v);
	else
		v->walk_at_ms = now + WALK_LOOK_MS;
	if (r < 0)
		log_error("fs", "%s: inodes cannot be counted for quotas: %s", v->name, strerror(-r));
}
