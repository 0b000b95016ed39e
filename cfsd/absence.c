/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the store knows of sessions: C|session -> for how many rounds of service its client has been away, le32, and in the highest byte
 * how much of the first half minute (SESSION_PARTS); and R|session|slot, the reply records. After a day of service without its client a session is forgotten.
 *
 * Rounds are counted by whoever serves, by its monotonic clock, and go on where the server before has left them. So no
 * date is compared with another machine's, and time in which nobody could have come back does not count. A failover
 * takes back less than a round.
 *
 * A mount that ended without a word leaves its session: after half a minute it has a first round, and holds nothing open any more. When all places are taken, the one whose client has been away for
 * longest goes before its day is over, if it holds nothing open any more.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "cfsd/handover.h"
#include "cfsd/volume.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "fs/meta_key.h"
#include "fs/promise.h"

enum { ABSENCE_LEN = 4, PARTS_SHIFT = 24 };
#define ROUNDS_MASK ((1u << PARTS_SHIFT) - 1)

typedef int (*key_fn)(void *ctx, const void *key, size_t klen, const void *val, size_t vlen);

static int each_key(struct volume *v, char kind, key_fn fn, void *ctx)
{
	struct meta *m = store_meta(v->store);
	const void *key, *val;
	struct meta_iter *it;
	size_t klen, vlen;
	int r = m->ops->iter_new(m, &kind, 1, &it);

	if (r < 0)
		return r;
	while ((r = m->ops->iter_next(it, &key, &klen, &val, &vlen)) > 0) {
		if (*(const char *)key != kind) {
			r = 0;
			break;
		}
		r = fn(ctx, key, klen, val, vlen);
		if (r < 0)
			break;
	}
	m->ops->iter_free(it);
	return r;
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
	struct meta_key k;
	uint8_t val[ABSENCE_LEN];

	meta_key_session(&k, id);
	put_le32(val, rounds);
	return batch_put(&v->txn.meta, k.b, k.len, val, sizeof(val));
}

/* What the store says of its absence, all of it: 1, 0: nothing, or -errno. */
static int noted(struct volume *v, uint64_t id, uint32_t *ret_rounds)
{
	struct meta *m = store_meta(v->store);
	_cleanup_free_ void *val = NULL;
	struct meta_key k;
	size_t len;
	int r;

	meta_key_session(&k, id);
	r = m->ops->get(m, k.b, k.len, &val, &len);
	if (r < 0 && r != -ENOENT)
		return r;
	*ret_rounds = r == 0 && len == ABSENCE_LEN ? get_le32(val) : 0;
	return r == 0 && len == ABSENCE_LEN;
}

int volume_note_session(struct volume *v, uint64_t id)
{
	uint32_t rounds;
	int r = noted(v, id, &rounds);

	if (r < 0)
		return r;
	return r && !rounds ? 0 : note(v, id, 0);
}

/* Into v->txn: that it, its reply records and what it was promised are gone. */
static int forget(struct volume *v, uint64_t id)
{
	struct meta_key k;
	int r;

	meta_key_session(&k, id);
	r = batch_del(&v->txn.meta, k.b, k.len);
	for (uint32_t slot = 0; !r && slot < SESSION_SLOTS; slot++) {
		meta_key_reply(&k, id, slot);
		r = batch_del(&v->txn.meta, k.b, k.len);
	}
	if (!r)
		r = promise_end(v->store, &v->txn, id);
	return r < 0 ? r : quota_settle(v->store, quota_io_clock(v), &v->txn, true, NULL);
}

int volume_end_session(struct volume *v, uint64_t id)
{
	int r;

	txn_clear(&v->txn);
	r = forget(v, id);
	if (!r)
		r = volume_commit_txn(v);
	if (r < 0)
		return r;
	lock_io_end(v, id);
	token_io_not_away(v, id);
	late_end(&v->late_pages, id);
	session_close(v->sessions, id);
	move_session_ended(v, id);
	/* Last: operations that waited for them run now. */
	token_drop_session(v->tokens, id);
	return 0;
}

int volume_make_place(struct volume *v)
{
	uint64_t id = session_longest_away(v->sessions);

	if (!id)
		return -ENFILE;
	log_info("fs", "%s: session %016" PRIx64 " makes room for another mount, its own has been away for long", v->name, id);
	return volume_end_session(v, id);
}

static int restore_session(void *ctx, const void *key, size_t klen, const void *val, size_t vlen)
{
	struct volume *v = ctx;
	uint64_t id, away_ms = (uint64_t)absence(val, vlen) * v->svc->conf.round_ms;

	if (!meta_key_number(key, klen, META_SESSION, &id) || vlen < ABSENCE_LEN)
		return -EBADMSG;
	return session_restore(v->sessions, id, away_ms, parts(val, vlen), volume_now_ms(v));
}

/* le64 seq, and the reply (request.c). */
static int restore_slot(void *ctx, const void *key, size_t klen, const void *val, size_t vlen)
{
	struct volume *v = ctx;
	uint64_t id;
	uint32_t slot;

	if (!meta_key_number(key, klen, META_REPLY, &id) || !meta_key_slot(key, klen, &slot) || vlen < 8)
		return -EBADMSG;
	session_restore_slot(v->sessions, id, slot, get_le64(val));
	return 0;
}

/* L|ino|session: it may hold locks of the file. */
static int restore_lock(void *ctx, const void *key, size_t klen, const void *val, size_t vlen)
{
	(void)val;
	(void)vlen;
	return lock_io_restore(ctx, key, klen);
}

int volume_restore_sessions(struct volume *v)
{
	int r = each_key(v, META_SESSION, restore_session, v);

	v->round_at_ms = volume_now_ms(v) + v->svc->conf.round_ms;
	if (!r)
		r = each_key(v, META_REPLY, restore_slot, v);
	if (!r)
		r = each_key(v, META_MAPPED, token_io_restore, v);
	if (!r)
		r = each_key(v, META_LATE, token_io_restore_late, v);
	return r < 0 ? r : each_key(v, META_LOCK, restore_lock, v);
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
	if (session_conn(v->sessions, id))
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

	txn_clear(&v->txn);
	while ((id = session_note_awaited(v->sessions, volume_now_ms(v), &waited)))
		note(v, id, waited << PARTS_SHIFT);
	while ((id = session_note_expired(v->sessions)))
		if (noted(v, id, &rounds) > 0 && !(rounds & ROUNDS_MASK))
			note(v, id, 1);
	if (!txn_error(&v->txn) && !txn_is_empty(&v->txn))
		volume_commit_txn(v);
	txn_clear(&v->txn);
}

void volume_count_absence(struct volume *v)
{
	struct round round = { .v = v };

	note_expired(v);
	if (volume_now_ms(v) < v->round_at_ms)
		return;
	v->round_at_ms = volume_now_ms(v) + v->svc->conf.round_ms;
	txn_clear(&v->txn);
	if (each_key(v, META_SESSION, count_round, &round) >= 0 && !txn_error(&v->txn) && !txn_is_empty(&v->txn))
		volume_commit_txn(v);
	txn_clear(&v->txn);
	for (size_t i = 0; i < round.nr_over && v->serving; i++)
		volume_end_session(v, round.over[i]);
}
