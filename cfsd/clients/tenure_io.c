/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * U|session: le64 tenure (0: none), le64 its last ship, le32 the mount's node, and the store's last loss as le64 epoch and le64 lsn.
 * It is written in the record of each ship, so a ship that comes again is known by its number, also to the next server.
 */
#include "cfsd/clients/tenure_io.h"

#include <errno.h>
#include <inttypes.h>

#include "cfsd/replica/heal.h"
#include "cfsd/replica/repair.h"
#include "cfsd/replica/undecided.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/errand.h"
#include "cfsd/clients/fence.h"
#include "cfsd/clients/orphan_io.h"
#include "cfsd/volume/handover.h"
#include "cfsd/volume/reply.h"
#include "cluster/config/times.h"
#include "common/bytes.h"
#include "common/log.h"
#include "fs/ops/own.h"
#include "fs/quota/promise.h"

/* What a tenure may take of a disk before a recall stops it. A ship is closed behind the write that fills it. */
#define ROOM_OF_ONE ((uint64_t)2 * OWN_SHIPS_MAX * (OWN_SHIP_BYTES + FILE_IO_MAX))

enum { SHIP_WAIT_MS = 10000 };

/* ---- the store ---- */

static int put_key(struct volume *v, const struct tenure *t, uint64_t id, uint64_t shipped)
{
	struct wire_logpos loss = store_loss(v->store);
	uint8_t val[TENURE_VALUE_LEN];

	put_le64(val, id);
	put_le64(val + 8, shipped);
	put_le32(val + 16, t->node);
	put_le64(val + 20, loss.epoch);
	put_le64(val + 28, loss.lsn);
	return batch_put_key(&v->txn.meta, KEY_TENURE(t->session), val, sizeof(val));
}

int tenure_io_restore(void *ctx, const void *key, size_t klen, const void *val_, size_t vlen)
{
	struct volume *v = ctx;
	struct wire_logpos loss = store_loss(v->store);
	struct tenures *ts = &v->serving->tenures;
	const uint8_t *val = val_;
	struct tenure *t;
	uint64_t session;

	if (!meta_key_number(key, klen, META_TENURE, &session) || vlen != TENURE_VALUE_LEN)
		return -EBADMSG;
	t = tenure_find_or_add(ts, session);
	if (!t)
		return -ENOMEM;
	t->shipped = get_le64(val + 8);
	t->node = get_le32(val + 16);
	if (get_le64(val))
		tenure_begin(ts, t, get_le64(val));
	t->limited = true;
	tenure_note(ts, session, get_le64(val + 20) == loss.epoch && get_le64(val + 28) == loss.lsn ? TENURE_AWAY : TENURE_OUTLIVED);
	return 0;
}

/* ---- the end ---- */

/* Its orphans are the server's to free now. */
static void ended(struct volume *v)
{
	v->serving->orphans_due = true;
	request_retry_all(v, WAIT_OWNERS);
}

/* In one record with the notes of what the mount has handed over. R: what became of the record so far. */
static int note_end(struct volume *v, struct tenure *t, uint64_t shipped, int r)
{
	r = commit_with_notes(v, r < 0 ? r : put_key(v, t, 0, shipped));
	if (r < 0)
		return r;
	t->shipped = shipped;
	tenure_end(&v->serving->tenures, t);
	ended(v);
	return 0;
}

static int end(struct volume *v, struct tenure *t, uint64_t shipped)
{
	int r = promise_end(store_view(v->store), &v->txn, t->session);

	if (!r)
		r = quota_settle(store_view(v->store), volume_clock_ms(v), &v->txn, true, NULL);
	return note_end(v, t, shipped, r);
}

void tenure_io_forget(struct volume *v, uint64_t session)
{
	tenure_forget(&v->serving->tenures, session);
	ended(v);
}

/* ---- recalls ---- */

static void recall_done(struct volume *v, const struct errand *e, int status, const void *rep)
{
	struct tenure *t = tenure_alive(&v->serving->tenures, e->number);

	(void)rep;
	/* The take that began it came after its mount had given up on it. */
	if (t && status == -ENOENT)
		tenure_note(&v->serving->tenures, t->session, TENURE_OUTLIVED);
}

static void recall(struct volume *v, struct tenure *t, uint64_t ino)
{
	struct msg_tenure_recall_req req = { .fs = v->fs, .epoch = v->serving->epoch, .tenure = t->id, .ino = ino };

	if (tenure_recall(&v->serving->tenures, t))
		errand_call(v, MSG_tenure_recall, &req, (struct errand){ .done = recall_done, .session = t->session, .number = t->id });
}

static bool recall_all(struct volume *v, bool only_limited)
{
	bool any = false;

	for (struct tenure *t = NULL; (t = tenure_next(&v->serving->tenures, t));) {
		if (only_limited && !t->limited)
			continue;
		recall(v, t, 0);
		any = true;
	}
	return any;
}

/* Whoever needs a file of a dead node ends its tenure, so a snapshot may too. */
void tenure_io_ask_all(struct volume *v)
{
	for (struct tenure *t = NULL; (t = tenure_next(&v->serving->tenures, t));) {
		struct msg_tenure_recall_req req = { .fs = v->fs, .epoch = v->serving->epoch, .tenure = t->id };
		const struct config_node *n = config_node_by_id(v->svc->config, t->node);

		if (!n || n->state != NODE_UP || t->mount != TENURE_HERE)
			recall(v, t, 0);
		else if (!t->recalled)
			errand_call(v, MSG_tenure_recall, &req, (struct errand){ .done = recall_done, .session = t->session, .number = t->id });
	}
}

bool tenure_io_recall_met(struct volume *v)
{
	struct serving *s = v->serving;

	if (s->met)
		recall(v, s->met, s->met_ino);
	return s->met;
}

bool tenure_io_recall_all(struct request *r, bool only_limited)
{
	r->bars_tenures = recall_all(r->v, only_limited);
	return r->bars_tenures;
}

bool tenure_io_recall_for_stop(struct volume *v)
{
	bool any = false;

	for (struct tenure *t = NULL; v->serving && (t = tenure_next(&v->serving->tenures, t));) {
		if (t->mount != TENURE_HERE)
			continue;
		recall(v, t, 0);
		any = true;
	}
	return any;
}

/* Room is promised by keeping it free: is there enough for all tenures when BYTES more are gone, and a margin of one? */
static bool has_room(struct volume *v, uint64_t bytes)
{
	const struct tenures *ts = &v->serving->tenures;
	/* A mount that stores objects has more under way, and ships the bytes if that fails (fuse/delegation/window.h). */
	const uint64_t shares = (uint64_t)tenures_count(ts) + 2 * (uint64_t)tenures_count_uploaders(ts) + 1;
	struct op_env env = commit_env(v);
	struct room_left left;

	return !room_space(&env.room, env.view, &left) && left.users >= bytes + shares * ROOM_OF_ONE;
}

/* Smaller changes come out of the margin, until the next tick looks. */
bool tenure_io_recall_for_room(struct request *r, uint64_t bytes)
{
	return bytes > CHANGE_BYTES_MAX && tenures_count(&r->v->serving->tenures) && !has_room(r->v, bytes) && tenure_io_recall_all(r, false);
}

static void judge(struct volume *v, struct tenure *t)
{
	const struct config_node *n = config_node_by_id(v->svc->config, t->node);

	switch (tenure_judge(&v->serving->tenures, t, n && n->state == NODE_UP)) {
	case TENURE_WAIT:
		break;
	case TENURE_FENCE:
		fence_session(v, t->session, "return its delegation");
		break;
	case TENURE_VOID:
		log_warn("fs", "%s: revoked the delegation of mount session %016" PRIx64 " on %s: "
			 "changes that it has not sent are missing until it returns", v->name,
			 t->session, file_service_node(v->svc, t->node));
		/* What its mount has opened by itself was never handed over. */
		session_await(v->serving->sessions, t->session);
		/* Its promises of quota may be unreadable. The mount must not hear of an end that the next server lacks. */
		if (end(v, t, t->shipped) < 0 && store_is_unreadable(v->store))
			note_end(v, t, t->shipped, 0);
		break;
	}
}

bool tenure_io_is_held_back(const struct volume *v, uint64_t session)
{
	for (const struct request *r = v->queues[WAIT_SNAPSHOT]; r; r = r->next)
		if (r->needs.extents && (!session || r->session == session))
			return true;
	return false;
}

void tenure_io_tick(struct volume *v, uint64_t waited_ms)
{
	struct serving *s = v->serving;

	/* While commits are stuck no session is opened and no ship answered. */
	if (s->committed >= s->ticked_lsn && !tenure_io_is_held_back(v, 0)) {
		tenures_tick(&s->tenures, waited_ms);
		s->ticked_lsn = store_position(v->store).lsn;
	}
	if (tenures_count(&s->tenures) && (!has_room(v, 0) || repl_config(v->repl)->ack_copies))
		recall_all(v, false);
	/* A server that stops takes nothing by force: the next one may still get those changes. */
	for (struct tenure *t = s->tenures.ending, *next; t && !v->svc->leaving; t = next) {
		next = t->next;
		judge(v, t);
	}
}

/* The tick recalls them. */
void tenure_io_unowned(struct request *r)
{
	reply_when_committed(r, repl_config(r->v->repl)->ack_copies && !tenures_count(&r->v->serving->tenures) ? 0 : -EBUSY);
}

/* ---- what mounts say ---- */

void tenure_io_attach(struct volume *v, uint64_t session, struct msg_session_open_rep *rep)
{
	const struct tenure *t = tenure_of(&v->serving->tenures, session);

	tenure_note(&v->serving->tenures, session, TENURE_HERE);
	rep->tenure = t && t->mount != TENURE_OUTLIVED ? t->id : 0;
	rep->shipped = t ? t->shipped : 0;
}

bool tenure_io_overtakes(const struct request *r)
{
	const struct tenure *t = tenure_of(&r->v->serving->tenures, r->session);

	return t && t->id && t->mount != TENURE_OUTLIVED && t->shipped < ((const struct wire_ophdr *)r->msg)->after;
}

/* A mount that has not come back to this server yet may have any file open. Directories are not held. */
static bool is_free(void *ctx, const struct inode *in)
{
	const struct request *r = ctx;
	const struct serving *s = r->v->serving;
	uint64_t now = volume_now_ms(r->v);

	if (tenure_alive(&s->tenures, in->owner) || !token_is_alone(s->tokens, r->session, in->ino) || late_any(s->late_pages, in->ino))
		return false;
	/* A write-back batch cannot wait for a decision on a block. */
	if (S_ISREG(in->mode) && in->layout != INODE_INLINE && undecided_may_exist(r->v))
		return false;
	if (recent_others(s->told, in->ino, r->session, now > TIME_WALK_MS ? now - TIME_WALK_MS : 0))
		return false;
	return inode_is_dir(in) || (sessions_settled(s->sessions) && session_is_alone(s->sessions, r->session, in->ino));
}

static bool may_take(struct request *r, const struct tenure *t, const struct msg_take_req *m)
{
	struct volume *v = r->v;
	uint64_t id = m->tenure;

	if (t->id)
		return t->id == id && !t->recalled && t->mount == TENURE_HERE;
	/* It is run again, and the last ship of its tenure has come between. */
	if (m->h.after < t->shipped)
		return false;
	for (const struct request *w = v->queues[WAIT_OWNERS]; w; w = w->next)
		if (w->bars_tenures)
			return false;
	return id && !tenure_alive(&v->serving->tenures, id) && !repl_config(v->repl)->ack_copies && move_grants(v->move.core) &&
	       !v->svc->leaving && !snapshots_bar_tenures(&v->serving->snapshots) && has_room(v, 2 * ROOM_OF_ONE);
}

static int take(struct request *r, struct tenure *t)
{
	const struct msg_take_req *m = r->msg;
	struct volume *v = r->v;
	struct op_env env = commit_env(v);
	int limited, s;

	env.view = store_view(v->store);
	env.session = r->session;
	env.scratch = &r->scratch;
	limited = own_take(&env, m, r->rep, is_free, r, &v->txn);
	t->node = rpc_conn_peer(rpc_req_conn(r->rq))->node_id;
	s = commit_txn(v, limited < 0 || t->id ? limited : put_key(v, t, m->tenure, m->h.after));
	if (s < 0)
		return s;
	if (!t->id) {
		t->shipped = m->h.after;
		tenure_begin(&v->serving->tenures, t, m->tenure);
	}
	t->limited |= limited;
	return 0;
}

void tenure_io_take(struct request *r)
{
	struct tenure *t = tenure_find_or_add(&r->v->serving->tenures, r->session);

	reply_when_committed(r, !t ? -ENOMEM : may_take(r, t, r->msg) ? take(r, t) : -EBUSY);
}

/* From here on the usual revokes end what the mount and its kernel cache of these inodes. */
static int adopt(struct volume *v, const struct msg_ship_req *m)
{
	struct wire_blob left = m->handovers;
	struct serving *s = v->serving;
	uint64_t now = volume_now_ms(v);
	struct wire_handover h;
	struct inode in;
	int r;

	while ((r = own_next_handover(&left, &h)) > 0) {
		if (m->flags & SHIP_GUESSED && (inode_load(store_view(v->store), h.ino, &in) < 0 || in.owner != m->tenure))
			continue;
		if (h.flags & HANDOVER_HELD)
			session_hold(s->sessions, m->h.session, h.ino);
		if (h.flags & HANDOVER_LINGERS)
			session_linger(s->sessions, h.ino, volume_patience_ms(v));
		if (h.flags & HANDOVER_GIVEN)
			orphan_io_note(s, h.ino);
		token_adopt(s->tokens, m->h.session, h.ino, h.tokens, now);
	}
	return r;
}

/*
 * A read error may pass or lead to a repair, and a block must be repaired before a part of it is changed. The mount has acknowledged
 * these changes, so it is made to send them again: for a while, or until the replica that may have the block answers or is
 * removed. BUILT: what became of the transaction.
 */
static bool must_come_again(struct request *rq, struct tenure *t, int built)
{
	uint64_t now = volume_now_ms(rq->v);
	bool is_held, waits;

	rq->missing_ms = t->waiting_ms ? t->waiting_ms : now;
	is_held = built >= 0 && repair_holds_back(rq);
	waits = built < 0 ? built == -EIO && store_is_unreadable(rq->v->store) : is_held && repair_is_coming(rq);
	waits &= now < rq->missing_ms + SHIP_WAIT_MS;
	if (is_held && repair_awaits_absent(rq->v)) {
		waits = true;
		/* A recall must not fence the mount for this delay. */
		t->nr_renewals = 0;
	}
	t->waiting_ms = waits ? rq->missing_ms : 0;
	return waits;
}

static int unload(struct request *rq, struct tenure *t)
{
	const struct msg_ship_req *m = rq->msg;
	struct volume *v = rq->v;
	struct op_env env = commit_env(v);
	int r;

	env.view = store_view(v->store);
	env.session = t->session;
	heal_begin_request(rq);
	r = own_ship(&env, m, &v->txn);
	if (must_come_again(rq, t, r))
		r = -EREMCHG;
	if (!r)
		r = adopt(v, m);
	r = commit_with_notes(v, r < 0 ? r : put_key(v, t, t->id, m->number));
	if (!r)
		t->shipped = m->number;
	return r;
}

static int ship(struct request *rq, struct tenure *t)
{
	const struct msg_ship_req *m = rq->msg;
	struct volume *v = rq->v;
	int r;

	if (t && (m->parts.len || m->flags & SHIP_COMING))
		((struct msg_ship_rep *)rq->rep)->nr_uploaders = tenure_note_upload(&v->serving->tenures, t);
	if (m->flags & SHIP_COMING) {
		if (t && t->id == m->tenure)
			tenure_note(&v->serving->tenures, t->session, TENURE_HERE);
		return 0;
	}
	if (t && m->number <= t->shipped)
		return 0;
	if (!t || !t->id || t->id != m->tenure || t->mount == TENURE_OUTLIVED)
		return -ESTALE;
	tenure_note(&v->serving->tenures, t->session, TENURE_HERE);
	r = m->flags & SHIP_LAST ? adopt(v, m) : unload(rq, t);
	if (!r && m->flags & SHIP_LAST)
		r = end(v, t, m->number);
	return r;
}

void tenure_io_ship(struct request *r)
{
	struct volume *v = r->v;
	struct tenure *t = tenure_of(&v->serving->tenures, r->session);
	const struct msg_ship_req *m = r->msg;
	bool was_alive = t && t->id && t->id == m->tenure, has_cargo = !(m->flags & SHIP_LAST);
	uint64_t session = r->session;
	int s = ship(r, t);

	reply_when_committed(r, s);
	/*
	 * Nothing that came after a ship that is refused may be applied. The mount hears of the loss when it opens its session again,
	 * unless this copy has just failed and another one takes the ship.
	 */
	if (!s || s == -EREMCHG || (store_is_unreadable(v->store) && handover_is_under_way(v)))
		return;
	/* The end is recorded before the mount can hear of it, or the next server would wait for ships that it has dropped. */
	if (was_alive) {
		tenure_note(&v->serving->tenures, t->session, TENURE_OUTLIVED);
		judge(v, t);
	}
	if (was_alive || has_cargo)
		fence_session(v, session, "send a write-back batch that can be applied");
}
