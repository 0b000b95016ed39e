/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/service/serve.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/objects/spreading.h"
#include "cfsd/quota/cap_io.h"
#include "cfsd/volume/commit.h"
#include "cfsd/clients/fence.h"
#include "cfsd/quota/ledger_io.h"
#include "cfsd/clients/lock_io.h"
#include "cfsd/clients/move_io.h"
#include "cfsd/clients/orphan_io.h"
#include "cfsd/quota/peers.h"
#include "cfsd/quota/quota_io.h"
#include "cfsd/service/reading_io.h"
#include "cfsd/volume/reply.h"
#include "cfsd/clients/session_io.h"
#include "cfsd/clients/tenure_io.h"
#include "cfsd/clients/token_io.h"
#include "cfsd/service/walk_io.h"
#include "cfsd/snapshot/table_io.h"
#include "cluster/config/times.h"
#include "common/log.h"
#include "common/nsec.h"
#include "fs/kv/store_keys.h"

/* 240 MB when grants and listings are as many as they get in ordinary use, and 370 MB at most (token.h). */
enum { GRANTS_MAX = 1 << 21 };

/* ---- the clock ---- */

void serve_tick(struct volume *v)
{
	struct serving *s = v->serving;
	uint64_t now = volume_now_ms(v), waited_ms;

	if (!v->serves)
		return;
	waited_ms = volume_patience_ms(v) - s->patience_ms;
	s->patience_ms += waited_ms;
	s->ticked_ms = now;
	session_io_tick(v);
	orphans_tick(s->orphans, s->patience_ms);
	reading_io_tick(v);
	token_tick(s->tokens, now);
	tenure_io_tick(v, waited_ms);
	lock_tick(s->locks, s->patience_ms);
	commit_notes(v);
	walk_io_tick(v);
	quota_io_tick(v);
	cap_io_tick(v);
	ledger_io_tick(v);
	request_retry_all(v, WAIT_ROOM);
}

/* ---- beginning and end ---- */

void serve_forget(struct volume *v)
{
	struct serving *s = v->serving;

	if (!s)
		return;
	v->generation++;
	fence_announce_end(v);
	peers_end(v);
	spreading_forget(v);
	caps_release(&s->caps);
	counting_release(&s->walker.counting);
	ledger_release(&s->ledger);
	orphans_free(s->orphans);
	sessions_free(s->sessions);
	token_io_free(v, s->tokens);
	tenures_release(&s->tenures);
	locks_free(s->locks);
	late_end(&s->late_pages, 0);
	recent_free(s->told);
	free(s->names);
	recent_free(s->refused);
	batch_release(&s->notes);
	free(s->reap);
	free(s->snapshots.table);
	free(s);
	v->serving = NULL;
}

static int make_cores(struct volume *v)
{
	struct session_conf sc = { .expire_ms = v->svc->conf.expire_ms, .linger_ms = TIME_WALK_MS };
	struct token_conf tc = { .revoke_ms = TIME_REVOKE_MS, .fresh_ms = TIME_SILENCE_MS, .max_grants = GRANTS_MAX };
	struct lock_conf lc = { .recall_ms = TIME_REVOKE_MS, .keep_ms = 5000, .quiet = 16, .is_node_down = lock_io_is_node_down, .ctx = v };
	int r = sessions_new(&sc, orphan_io_note, v->serving, &v->serving->sessions);

	if (!r)
		r = orphan_io_start(v);
	if (!r)
		r = tokens_new(&tc, &token_io_events, v, &v->serving->tokens);
	if (!r)
		r = recent_new(&v->serving->told);
	if (!r)
		r = recent_new(&v->serving->refused);
	if (!r)
		r = locks_new(&lc, &v->serving->locks);
	return r;
}

static int start_fresh(struct volume *v, uint64_t epoch)
{
	struct store_served served;
	int r = store_keys_load_served(store_view(v->store), &served);

	serve_forget(v);
	if (r < 0)
		return r;
	v->serving = malloc(sizeof(*v->serving));
	if (!v->serving)
		return -ENOMEM;
	*v->serving = (struct serving){ .first_epoch = epoch, .clock_ms = served.ms, .orphans_due = true };
	v->serving->committed = repl_committed(v->repl);
	v->serving->caps.last_ticket = nsec_now();
	rollback_confirm(v, store_position(v->store));
	move_io_started(v);
	r = make_cores(v);
	if (!r)
		r = spreading_start(v);
	if (!r)
		r = table_io_load(v);
	return r < 0 ? r : session_io_restore(v);
}

int serve_start(struct volume *v, uint64_t epoch, bool fresh)
{
	int r = fresh || !v->serving ? start_fresh(v, epoch) : 0;

	if (r < 0) {
		log_error("fs", "%s: this copy is broken: its sessions cannot be read: %s", v->name, strerror(-r));
		serve_forget(v);
		volume_give_up(v);
		return r;
	}
	if (!v->serves) {
		v->serving->clock_since_ms = volume_now_ms(v);
		v->era = reading_tables_begin(v->svc->tables);
		walk_io_survey(v);
		/* A sync that has only ended with the lease is no reason for writers to wait. */
		v->serving->snapshots.retry_at_ms = 0;
	}
	v->serving->epoch = epoch;
	v->serving->read_wait.all_lsn = store_position(v->store).lsn;
	v->serves = true;
	return 0;
}

void serve_stop(struct volume *v)
{
	if (!v->serves)
		return;
	v->serving->clock_ms = volume_clock_ms(v);
	v->serves = false;
	v->era = 0;
	v->stopped_ms = volume_now_ms(v);
	reply_refuse_waiting(v);
	reply_refuse(v, WAIT_COMMIT, 0);
	/* Locks that were decided already are refused in their turn. */
	while (lock_io_step(v))
		;
}
