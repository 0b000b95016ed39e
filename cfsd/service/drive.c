/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The pump of a volume. It does one job at a time, and no job begins inside another: so a function below finds the same role,
 * sessions and queues after a call as before it.
 *
 * Events come first. Therefore a record is sent in the turn of the loop in which it was made, and no request runs while the
 * replication core has something to learn.
 */
#include "cfsd/service/drive.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

#include "cfsd/objects/spreading.h"
#include "cfsd/service/acquire.h"
#include "cfsd/service/idle.h"
#include "cfsd/replica/donors.h"
#include "cfsd/replica/follow.h"
#include "cfsd/replica/followers.h"
#include "cfsd/volume/background_sync.h"
#include "cfsd/volume/data_loss.h"
#include "cfsd/volume/disk_sync.h"
#include "cfsd/volume/free.h"
#include "cfsd/volume/journal_trim.h"
#include "cfsd/volume/tidy.h"
#include "cfsd/clients/grown.h"
#include "cfsd/replica/heal.h"
#include "cfsd/quota/ledger_io.h"
#include "cfsd/clients/lock_io.h"
#include "cfsd/volume/loss.h"
#include "cfsd/clients/move_io.h"
#include "cfsd/clients/orphan_io.h"
#include "cfsd/replica/meta_check.h"
#include "cfsd/replica/recover.h"
#include "cfsd/volume/reply.h"
#include "cfsd/replica/removal_check.h"
#include "cfsd/replica/repair.h"
#include "cfsd/replica/resync.h"
#include "cfsd/replica/scrub.h"
#include "cfsd/volume/room_io.h"
#include "cfsd/service/serve.h"
#include "cfsd/snapshot/upkeep.h"
#include "cfsd/replica/sync.h"
#include "cfsd/replica/usage_io.h"
#include "cfsd/store/damage.h"
#include "cluster/config/times.h"
#include "common/fault.h"
#include "common/log.h"
#include "wire/errors.h"

enum { TICK_MS = 20, IDLE_TICK_MS = 1000, IDLE_AFTER_MS = 400 };

/* ---- the replication core ---- */

static void change_done(void *ctx, int status)
{
	struct volume *v = ctx;

	if (status < 0)
		log_info("fs", "%s: cannot change the server or the in-sync replicas at epoch %" PRIu64 ": %s",
			 v->name, v->changing, wire_error_text(status));
	volume_post(v, (struct repl_event){ .type = REPL_EV_CHANGED, .epoch = v->changing, .status = status });
	v->changing = 0;
}

static void change(struct volume *v, const struct repl_action *a)
{
	struct file_service_host *h = &v->svc->host;

	/* The one before has not been answered: the core proposes this one again. */
	if (v->changing) {
		volume_post(v, (struct repl_event){ .type = REPL_EV_CHANGED, .epoch = a->epoch, .status = -EAGAIN });
		return;
	}
	v->changing = a->epoch;
	h->change(h->ctx, v->fs, a->epoch, a->server, a->in_sync, a->nr_in_sync, change_done, v);
	if (move_state(v->move.core) == MOVE_SWITCH)
		fault_hit(FAULT_fs_move_switch);
}

/* 0, or a negative errno: the actions after this one are void. */
static int run_action(struct volume *v, const struct repl_action *a, const struct volume_event *e)
{
	struct record rec;

	switch (a->type) {
	case REPL_ACT_START:
		rollback_note_joined(v);
		return serve_start(v, a->epoch, a->fresh);
	case REPL_ACT_STOP:
		serve_stop(v);
		break;
	case REPL_ACT_COMMIT:
		if (v->serving)
			v->serving->committed = a->pos.lsn;
		break;
	case REPL_ACT_CHANGE:
		change(v, a);
		break;
	case REPL_ACT_SEND:
		follower_send(v, a, a->pos.lsn, a->pos.lsn);
		break;
	case REPL_ACT_TAIL:
		follower_send(v, a, a->pos.lsn + 1, repl_position(v->repl).lsn);
		break;
	case REPL_ACT_ACCEPT:
		follower_accept(v, a);
		break;
	case REPL_ACT_REFUSE:
		if (a->status < 0)
			follower_forget(v, a->node, a->status);
		else
			rpc_send(e->conn, MSG_repl_refuse, &(struct msg_repl_refuse_req){ .fs = v->fs, .epoch = a->epoch });
		break;
	case REPL_ACT_DROP:
		if (a->status == -ETIMEDOUT)
			follower_log_late(v, a->node);
		follower_drop(v, a->node);
		break;
	case REPL_ACT_SYNC:
		sync_member(v, a->node, a->pos.lsn);
		break;
	case REPL_ACT_RECOVER:
		repair_note_recovery(v, a->epoch);
		recover_start(v, a->epoch);
		break;
	case REPL_ACT_ATTACH:
		follow_begin(v, a);
		break;
	case REPL_ACT_DETACH:
		follow_end(v);
		break;
	case REPL_ACT_APPLY:
		rec = follow_record_of(e->record);
		rec.extents_block = rpc_conn_message_block(e->conn);
		return volume_apply_soon(v, &rec);
	case REPL_ACT_SPOOL:
		return resync_spool(v, e->record);
	case REPL_ACT_ACK:
		v->following.ack_due = true;
		v->following.ack_pos = a->pos;
		break;
	case REPL_ACT_COPY:
		if (resync_start(v, a->epoch, a->pos) < 0)
			follow_fail(v);
		break;
	case REPL_ACT_ABORT:
		resync_abort(v);
		break;
	}
	return 0;
}

static void log_role(struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);
	char in_sync[128] = "";
	size_t len = 0;

	v->logged_role = repl_role(v->repl);
	v->logged_epoch = fs->epoch;
	for (size_t i = 0; i < fs->nr_in_sync && len < sizeof(in_sync); i++)
		len += (size_t)snprintf(in_sync + len, sizeof(in_sync) - len, " %s", file_service_node(v->svc, fs->in_sync[i]));
	log_info("fs", "%s: %s at epoch %" PRIu64 ", position %" PRIu64 ", in sync:%s", v->name, repl_role_name(v->logged_role),
		 fs->epoch, repl_position(v->repl).lsn, in_sync);
}

/* ---- the jobs: each function does one, and says whether there was one ---- */

static bool next_event(struct volume *v)
{
	struct volume_event *e = v->events;
	struct repl_actions out;

	if (!e)
		return false;
	DL_DELETE(v->events, e);
	e->ev.now_ms = volume_now_ms(v);
	repl_step(v->repl, &e->ev, &out);
	for (size_t i = 0; i < out.n && v->store; i++)
		if (run_action(v, &out.v[i], e) < 0)
			break;
	free(e);
	rollback_note_role(v);
	if (v->logged_role != repl_role(v->repl) || v->logged_epoch != repl_epoch(v->repl))
		log_role(v);
	return true;
}

static bool next_answer(struct volume *v)
{
	struct request *r = v->queues[WAIT_COMMIT];

	if (!r || r->lsn > v->serving->committed)
		return false;
	if (r->status < 0 || !grown_tell(r))
		reply_now(r, r->status);
	return true;
}

static bool next_request(struct volume *v)
{
	struct request *r = v->serving ? token_next_ready(v->serving->tokens) : NULL;

	if (!r)
		r = v->queues[WAIT_TURN];
	if (!r)
		return false;
	request_wait(r, WAIT_NOT);
	/* The lease may have ended while it waited. */
	if (r->admitted && !volume_may_answer(v))
		reply_now(r, -EREMCHG);
	else if (acquire(r))
		r->kind->run(r);
	return true;
}

static bool next_job(struct volume *v)
{
	return next_event(v) || snapshot_recover_step(v) || orphan_io_step(v) || next_answer(v) || next_request(v) ||
	       spreading_step(v) || snapshot_step(v) || sync_step(v) || ledger_io_step(v) || (v->serving && lock_io_step(v)) || heal_step(v) || repair_step(v) || scrub_step(v);
}

static void halt(struct volume *v)
{
	serve_stop(v);
	request_retry_all(v, WAIT_MOVE);
	while (v->queues[WAIT_TURN])
		request_refuse(v->queues[WAIT_TURN], -EREMCHG);
	resync_abort(v);
	donors_abort(v);
	follow_end(v);
	serve_forget(v);
	scrub_forget(v);
	volume_halt(v);
	disk_sync_end(v);
}

/* False: the volume has lost its store and is halted, so the caller must leave it alone. */
static bool run_jobs(struct volume *v)
{
	assert(!v->pumping);
	v->pumping = true;
	while (v->store && next_job(v))
		;
	v->pumping = false;
	if (v->store)
		return true;
	while (v->nr_followers)
		follower_drop(v, v->followers[0].node);
	halt(v);
	return false;
}

static bool pump(struct volume *v)
{
	volume_catch_up(v);
	return run_jobs(v);
}

/* ---- the loop ---- */

static void on_tick(uv_timer_t *timer);

static void tick_fast(struct volume *v)
{
	v->is_idle = false;
	uv_timer_start(&v->tick, on_tick, TICK_MS, TICK_MS);
}

static void note_activity(struct volume *v)
{
	v->active_ms = volume_now_ms(v);
	if (v->is_idle && !v->closed)
		tick_fast(v);
}

static void choose_next_tick(struct volume *v)
{
	uint64_t now = volume_now_ms(v);

	if (now >= v->active_ms + IDLE_AFTER_MS && idle_is_possible(v)) {
		v->is_idle = true;
		/* All idle volumes of a loop share one wakeup. */
		uv_timer_start(&v->tick, on_tick, IDLE_TICK_MS - now % IDLE_TICK_MS, 0);
	} else if (v->is_idle) {
		tick_fast(v);
	}
}

/* What is done once for all that a turn of the loop has brought. */
static void finish_turn(struct volume *v)
{
	do {
		move_io_check_kept(v);
		if (!pump(v))
			return;
	} while (sync_check(v) || move_io_step(v));
	v->nr_in_turn = 0;
	follow_send_ack(v);
	uv_timer_stop(&v->turn);
	/* Last, because a sync that ends at once needs another turn. */
	disk_sync_flush(v);
}

static void on_turn(uv_timer_t *timer)
{
	note_activity(timer->data);
	finish_turn(timer->data);
}

static void report(struct volume *v)
{
	struct file_service_host *h = &v->svc->host;
	struct wire_logpos former = recover_former_position(v), pos = former.lsn ? former : repl_position(v->repl);
	const bool is_repaired = !pos.lsn && v->repaired_pos.lsn && repl_copy(v->repl) != LEASE_COPY_NONE;
	const bool is_whole = repl_copy(v->repl) == LEASE_COPY_WHOLE;

	if (is_repaired)
		pos = v->repaired_pos;
	/* Nothing is known of the configuration yet, so nothing of what the copy is worth. A server that says that its own is
	   none is replaced at once: not before mounts have stopped to trust what it told them. */
	if (!repl_epoch(v->repl) || (v->stopped_ms && volume_now_ms(v) < v->stopped_ms + TIME_STALE_MS))
		return;
	h->report(h->ctx, &(struct lease_position){ .fs = v->fs,
						    .epoch = pos.epoch,
						    .lsn = pos.lsn,
						    .at = repl_epoch(v->repl),
						    .copy = former.lsn ? LEASE_COPY_BROKEN : repl_copy(v->repl),
						    .full = room_io_is_full(v),
						    .usage = usage_io_now(v),
						    .committed = repl_known_committed(v->repl),
						    .unconfirmed = repl_is_unconfirmed(v->repl),
						    .restored = repl_is_restored(v->repl),
						    .repaired = is_repaired,
						    .owes_sync = background_sync_is_owed(v),
						    .was_in_sync = v->rollback.was_in_sync,
						    .damaged = !v->recovering && damage_is_known(v->store),
						    .checking = is_whole ? !removal_check_has_passed(v) : meta_check_is_awaited(v) });
}

static void tick_core(struct volume *v)
{
	followers_listen(v);
	volume_post(v, (struct repl_event){ .type = REPL_EV_TICK });
}

static void on_tick(uv_timer_t *timer)
{
	static void (*const chores[])(struct volume *v) = {
		volume_check_lease, tick_core, loss_hand_over, loss_free_copy, loss_adopt_lengths, background_sync_tick,
		free_removed, tidy_tick, journal_trim_tick, rollback_tick, report, move_io_tick, serve_tick, sync_tick, heal_tick, repair_tick,
		scrub_tick, removal_check_tick, meta_check_tick, recover_tick, data_loss_tick, snapshot_tick, spreading_tick,
	};
	struct volume *v = timer->data;

	/* This tick takes the place of a turn that is due. */
	if (uv_is_active((uv_handle_t *)&v->turn))
		note_activity(v);
	for (size_t i = 0; i < sizeof(chores) / sizeof(chores[0]); i++) {
		if (!pump(v))
			return;
		chores[i](v);
	}
	finish_turn(v);
	/* To free many tokens takes a moment, which shall not add to the pause of a move. */
	if (!volume_is_ours(v) && volume_now_ms(v) >= v->stopped_ms + REQUEST_KEEP_MS)
		serve_forget(v);
	if (!v->closed)
		choose_next_tick(v);
}

/* ---- the ways in ---- */

int drive_start(struct file_service *svc, const struct config_fs *fs, struct volume **ret_v)
{
	int r = volume_new(svc, fs, on_turn, ret_v);

	if (r < 0)
		return r;
	rollback_open(*ret_v);
	tick_fast(*ret_v);
	return 0;
}

void drive_lease(struct volume *v)
{
	pump(v);
	volume_check_lease(v);
	pump(v);
}

void drive_config(struct volume *v, const struct config_fs *fs)
{
	repair_note_config(v, fs);
	removal_check_note_config(v);
	volume_post(v, (struct repl_event){ .type = REPL_EV_CONFIG, .fs = fs });
	snprintf(v->name, sizeof(v->name), "%s", fs->name);
	pump(v);
	if (volume_is_ours(v) && !v->serves)
		fault_hit(FAULT_fs_move_named);
	drive_lease(v);
}

void drive_message(struct volume *v, const struct message_kind *kind, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct request *r;

	note_activity(v);
	if (kind->type != MSG_repl_record)
		volume_catch_up(v);
	/* Answers that came just before it have only been noted so far. */
	if (!run_jobs(v)) {
		if (rq)
			rpc_reply(rq, -EREMCHG, NULL);
		return;
	}
	if (kind->handle) {
		kind->handle(v, conn, rq, msg);
	} else if ((r = request_begin(v, kind, rq, msg))) {
		if (kind->needs >= NEEDS_SESSION)
			meter_count(&v->meter, rpc_conn_peer(conn)->node_id);
		volume_check_lease(v);
		request_wait(r, WAIT_TURN);
	}
	run_jobs(v);
}

void drive_discard(struct volume *v)
{
	volume_catch_up(v);
	while (v->nr_followers)
		follower_drop(v, v->followers[0].node);
	halt(v);
	store_close(TAKE_PTR(v->store));
	volume_close(v);
}

void drive_end(struct volume *v)
{
	volume_catch_up(v);
	halt(v);
	volume_close(v);
}
