/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Sessions are opened, closed, and kept in the store.
 *
 * R|session|slot are the reply records. C|session says for how many rounds of service its client has been away, le32, and in the
 * highest byte for how much of the first half minute (SESSION_PARTS). After a day of service without its client it is forgotten.
 *
 * Rounds are counted by whoever serves, by its monotonic clock, and go on where the server before has left them. So no
 * date is compared with another machine's, and time in which nobody could have come back does not count. A failover
 * takes back less than a round.
 *
 * A mount that ended without a word leaves its session: after half a minute it has a first round, and holds nothing open any more.
 * When all places are taken, the one of these whose client has been away for longest goes before its day is over.
 *
 * The reply records of a forgotten session stay: its mount may only be cut off, and resend a change whose reply it never got.
 */
#include "cfsd/clients/session_io.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "cfsd/volume/commit.h"
#include "cfsd/volume/handover.h"
#include "cfsd/clients/lock_io.h"
#include "cfsd/clients/move_io.h"
#include "cfsd/clients/replay.h"
#include "cfsd/volume/reply.h"
#include "cfsd/clients/tenure_io.h"
#include "cfsd/clients/token_io.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "fs/inode/inode.h"
#include "fs/kv/meta_key.h"
#include "fs/quota/promise.h"

enum { ABSENCE_LEN = 4, PARTS_SHIFT = 24 };
#define ROUNDS_MASK ((1u << PARTS_SHIFT) - 1)

typedef int (*key_fn)(void *ctx, const void *key, size_t klen, const void *val, size_t vlen);

static int each_key(struct volume *v, uint8_t kind, key_fn fn, void *ctx)
{
	VIEW_SCAN(s, store_view(v->store), KEY_KIND(kind), VIEW_SAME_KIND);
	int r = 0;

	while (r >= 0 && view_next(&s))
		r = fn(ctx, s.at.key, s.at.klen, s.at.val, s.at.vlen);
	return r < 0 ? r : s.err;
}

/* Layout 2 and older had a date there, of 8 bytes: it counts from now on. */
static uint32_t absence(const void *val, size_t vlen)
{
	return vlen == ABSENCE_LEN ? get_le32(val) & ROUNDS_MASK : 0;
}

static unsigned parts(const void *val, size_t vlen)
{
	return vlen == ABSENCE_LEN ? get_le32(val) >> PARTS_SHIFT : 0;
}

static int note(struct volume *v, uint64_t id, uint32_t rounds)
{
	uint8_t val[ABSENCE_LEN];

	put_le32(val, rounds);
	return batch_put_key(&v->txn.meta, KEY_SESSION(id), val, sizeof(val));
}

/* What the store says of its absence, all of it: 1, 0: nothing, or -errno. */
static int noted(struct volume *v, uint64_t id, uint32_t *ret_rounds)
{
	VIEW_VALUE(val);
	int r = view_get(store_view(v->store), KEY_SESSION(id), &val);

	if (r < 0 && r != -ENOENT)
		return r;
	*ret_rounds = val.len == ABSENCE_LEN ? get_le32(val.p) : 0;
	return val.len == ABSENCE_LEN;
}

/* Adds to v->txn, if there is need, that a session's client is here. */
static int note_here(struct volume *v, uint64_t id)
{
	uint32_t rounds;
	int r = noted(v, id, &rounds);

	if (r < 0)
		return r;
	return r && !rounds ? 0 : note(v, id, 0);
}

/* Into v->txn: that it and what it was promised are gone. */
static int forget(struct volume *v, uint64_t id, bool may_return)
{
	int r = promise_end(store_view(v->store), &v->txn, id);

	batch_del_key(&v->txn.meta, KEY_SESSION(id));
	batch_del_key(&v->txn.meta, KEY_TENURE(id));
	for (uint32_t slot = 0; slot < SESSION_SLOTS && !may_return; slot++)
		batch_del_key(&v->txn.meta, KEY_REPLY(id, slot));
	return r < 0 ? r : quota_settle(store_view(v->store), volume_clock_ms(v), &v->txn, true, NULL);
}

/* Ends one for good, here and in the store. 0 or -errno: it is as it was. */
static int end_session(struct volume *v, uint64_t id, bool may_return)
{
	int r = commit_txn(v, forget(v, id, may_return));

	if (r < 0)
		return r;
	reply_refuse(v, WAIT_LOCK, id);
	lock_end(v->serving->locks, id, volume_patience_ms(v));
	token_io_ended(v, id);
	session_close(v->serving->sessions, id);
	handover_tell(v, (struct move_event){ .type = MOVE_EV_CLEAN, .session = id });
	token_drop_session(v->serving->tokens, id);
	tenure_io_forget(v, id);
	return 0;
}

/* As many are known as may be: one whose client is away, if there is one, makes room. */
static int make_place(struct volume *v)
{
	uint64_t id = session_longest_away(v->serving->sessions);

	if (!id)
		return -ENFILE;
	log_info("fs", "%s: too many mount sessions: closing session %016" PRIx64 ", which has been disconnected the longest",
		 v->name, id);
	return end_session(v, id, true);
}

/* A record is le64 seq, and the reply (replay.h). */
static int restore_slots(struct volume *v, uint64_t id)
{
	VIEW_SCAN(s, store_view(v->store), KEY_REPLY(id, 0), VIEW_SAME_NUMBER);
	uint32_t slot;

	while (view_next(&s)) {
		if (!meta_key_slot(s.at.key, s.at.klen, &slot) || s.at.vlen < 8)
			return -EBADMSG;
		session_restore_slot(v->serving->sessions, id, slot, get_le64(s.at.val));
	}
	return s.err;
}

static int restore_session(void *ctx, const void *key, size_t klen, const void *val, size_t vlen)
{
	struct volume *v = ctx;
	uint64_t id, away_ms = (uint64_t)absence(val, vlen) * v->svc->conf.round_ms;
	int r;

	if (!meta_key_number(key, klen, META_SESSION, &id) || vlen < ABSENCE_LEN)
		return -EBADMSG;
	r = session_restore(v->serving->sessions, id, away_ms, parts(val, vlen), volume_patience_ms(v));
	return r < 0 ? r : restore_slots(v, id);
}

int session_io_restore(struct volume *v)
{
	int r = each_key(v, META_SESSION, restore_session, v);

	v->serving->round_at_ms = volume_now_ms(v) + v->svc->conf.round_ms;
	if (!r)
		r = each_key(v, META_TENURE, tenure_io_restore, v);
	if (!r)
		r = each_key(v, META_MAPPED, token_io_restore, v);
	if (!r)
		r = each_key(v, META_LATE, token_io_restore_late, v);
	return r < 0 ? r : each_key(v, META_LOCK, lock_io_restore, v);
}

/* What a round finds; those that are left for the next one have waited for a day. */
struct round {
	struct volume *v;
	uint64_t over[64]; /* sessions that nobody needs any more */
	size_t nr_over;
};

static int count_round(void *ctx, const void *key, size_t klen, const void *val, size_t vlen)
{
	uint32_t rounds = absence(val, vlen);
	struct round *round = ctx;
	struct volume *v = round->v;
	uint64_t id;

	if (!meta_key_number(key, klen, META_SESSION, &id))
		return 0;
	if (session_conn(v->serving->sessions, id))
		return rounds ? note(v, id, 0) : 0;
	if (rounds < v->svc->conf.rounds_kept)
		return note(v, id, rounds + 1);
	if (round->nr_over < sizeof(round->over) / sizeof(round->over[0]))
		round->over[round->nr_over++] = id;
	return 0;
}

/* As its first round of absence: what it held open is let go, and the next server does not wait for it. */
static void note_expired(struct volume *v)
{
	uint32_t rounds;
	unsigned waited;
	uint64_t id;

	while ((id = session_note_awaited(v->serving->sessions, volume_patience_ms(v), &waited)))
		note(v, id, waited << PARTS_SHIFT);
	while ((id = session_note_expired(v->serving->sessions)))
		if (noted(v, id, &rounds) > 0 && !(rounds & ROUNDS_MASK))
			note(v, id, 1);
	commit_txn(v, 0);
}

void session_io_tick(struct volume *v)
{
	struct round round = { .v = v };

	session_tick(v->serving->sessions, volume_patience_ms(v));
	note_expired(v);
	if (volume_now_ms(v) < v->serving->round_at_ms)
		return;
	v->serving->round_at_ms = volume_now_ms(v) + v->svc->conf.round_ms;
	commit_txn(v, each_key(v, META_SESSION, count_round, &round));
	for (size_t i = 0; i < round.nr_over; i++)
		end_session(v, round.over[i], true);
}

/* ---- what mounts say ---- */

static int decode_opens(const struct wire_blob *b, uint64_t **ret_opens, size_t *ret_n)
{
	size_t n = b->len / 8;
	uint64_t *opens;

	if (b->len % 8)
		return -EINVAL;
	opens = malloc(b->len ? b->len : 1);
	if (!opens)
		return -ENOMEM;
	for (size_t i = 0; i < n; i++)
		opens[i] = get_le64((const uint8_t *)b->p + 8 * i);
	*ret_opens = opens;
	*ret_n = n;
	return 0;
}

static bool is_orphan(void *ctx, uint64_t ino)
{
	VIEW_VALUE(val);

	return view_get(store_view(((struct volume *)ctx)->store), KEY_ORPHAN(ino), &val) == 0;
}

static int attach(struct volume *v, struct rpc_conn *conn, const struct msg_session_open_req *m)
{
	uint64_t *opens;
	size_t n;
	int s = decode_opens(&m->opens, &opens, &n);

	if (s < 0)
		return s;
	sessions_set_max(v->serving->sessions, v->svc->config->level >= SESSIONS_MAX_LEVEL ? SESSIONS_MAX : SESSIONS_MAX_OLD);
	/* A new mount daemon does not name the opens that the last one had not answered. The kernel sends them again. */
	s = session_linger_removed(v->serving->sessions, m->session, is_orphan, v, volume_patience_ms(v));
	if (!s)
		s = session_attach(v->serving->sessions, m->session, conn, opens, n);
	if (s == -ENFILE) {
		s = make_place(v);
		if (!s)
			s = session_attach(v->serving->sessions, m->session, conn, opens, n);
	}
	/* A session that seems new may have been forgotten. Without its slots it would repeat changes. */
	if (s > 0 && (s = restore_slots(v, m->session)) < 0)
		session_close(v->serving->sessions, m->session);
	if (s >= 0)
		token_io_attached(v, m->session, s > 0, opens, n);
	free(opens);
	if (s < 0)
		return s;
	session_kernel(v->serving->sessions, m->session)->known_below = store_view(v->store)->counters.next_ino;
	reply_refuse_restated(v, m->session);
	move_io_session_came(v, m->session);
	s = replay_keep_created(v, m->session);
	return s < 0 ? s : commit_txn(v, note_here(v, m->session));
}

void session_io_open(struct request *r)
{
	struct msg_session_open_rep *rep = r->rep;
	struct volume *v = r->v;
	int s = attach(v, rpc_req_conn(r->rq), r->msg);

	if (!s)
		s = lock_io_attach(v, r->msg, &r->scratch);
	*rep = (struct msg_session_open_rep){ .epoch = v->serving->epoch,
					      .slots = SESSION_SLOTS - 1,
					      .root_ino = INODE_ROOT,
					      .max_io = FILE_IO_MAX,
					      .max_opens = SESSION_OPENS_MAX,
					      .loss = store_loss(v->store),
					      .lost = { r->scratch.buf, (uint32_t)r->scratch.len } };
	if (!s)
		tenure_io_attach(v, ((const struct msg_session_open_req *)r->msg)->session, rep);
	reply_when_committed(r, s);
}

void session_io_close(struct request *r)
{
	const struct msg_session_close_req *m = r->msg;

	if (session_speaks(r->v->serving->sessions, m->session, rpc_req_conn(r->rq)))
		reply_when_committed(r, end_session(r->v, m->session, false));
	else
		request_refuse(r, -EREMCHG);
}
