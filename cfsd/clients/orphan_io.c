/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/clients/orphan_io.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "cfsd/volume/commit.h"
#include "cfsd/volume/errand.h"
#include "common/array.h"
#include "common/bytes.h"
#include "common/log.h"
#include "fs/inode/inode.h"

/* One record frees so many files, or fewer if they have many keys. */
enum { FREED_MAX = 128, FREED_BYTES = 64 << 10 };

/* ---- asking the mounts ---- */

/* A mount of an older version answers ENOSYS, and keeps no file that it does not have open. */
static void answered(struct volume *v, const struct errand *e, int status, const void *rep_)
{
	const struct msg_referred_rep *rep = rep_;
	struct orphans *o = v->serving->orphans;

	for (size_t at = 0; !status && at + 8 <= rep->inodes.len; at += 8)
		orphans_referred(o, e->session, e->number,
				 get_le64((const uint8_t *)rep->inodes.p + at));
	orphans_answered(o, e->session, e->number, !status || status == -ENOSYS,
			 volume_patience_ms(v));
}

static int ask(void *ctx, uint64_t session, uint64_t round, const struct orphan_id *ids, size_t nr)
{
	struct volume *v = ctx;
	uint8_t packed[16 * ORPHANS_ROUND_MAX];
	const struct msg_referred_req req = { v->fs,
					      v->serving->epoch,
					      { packed, (uint32_t)(16 * nr) } };

	for (size_t i = 0; i < nr; i++) {
		put_le64(packed + 16 * i, ids[i].ino);
		put_le64(packed + 16 * i + 8, ids[i].parent);
	}
	return errand_call(v, MSG_referred, &req,
			   (struct errand){
				   .done = answered, .session = session, .number = round });
}

int orphan_io_start(struct volume *v)
{
	return orphans_new(v->serving->sessions, v->svc->conf.expire_ms, ask, v,
			   &v->serving->orphans);
}

/* ---- what may have to go ---- */

void orphan_io_note(void *serving, uint64_t ino)
{
	struct serving *s = serving;

	/* Without memory, all leftovers are looked through instead. */
	if (ARRAY_ADD(s->reap, s->nr_reap, ino))
		s->orphans_due = true;
}

static int note_orphan(void *ctx, uint64_t ino)
{
	orphan_io_note(ctx, ino);
	return 0;
}

/*
 * The last server may have let it linger for another mount that is on the way to it. That holds for
 * an open one too, because its last close may have waited for this server.
 */
static int note_inherited_orphan(void *ctx, uint64_t ino)
{
	struct volume *v = ctx;
	struct serving *s = v->serving;

	if (sessions_count(s->sessions) > 1) {
		s->unnamed_ms = volume_now_ms(v);
		session_linger(s->sessions, ino, volume_patience_ms(v));
	}
	return note_orphan(s, ino);
}

static void note_leftovers(struct volume *v)
{
	struct serving *s = v->serving;

	s->orphans_due = false;
	if (s->saw_orphans)
		op_orphans(store_view(v->store), note_orphan, s);
	else
		op_orphans(store_view(v->store), note_inherited_orphan, v);
	s->saw_orphans = true;
}

/* ---- freeing ---- */

/* An owner frees its orphans by itself, or gives them back. */
static void free_one(struct volume *v, uint64_t ino)
{
	struct op_env env = commit_env(v);
	int r = commit_txn(v, op_reap(&env, ino, &v->txn));

	if (r < 0 && r != -ENOENT && r != -EREMCHG && !v->serving->met)
		log_error("fs", "%s: inode %" PRIu64 " cannot be freed: %s", v->name, ino,
			  strerror(-r));
}

static void look_at(struct volume *v, uint64_t ino)
{
	struct op_env env = commit_env(v);
	struct serving *s = v->serving;
	struct inode in;
	int r = inode_load(env.view, ino, &in);

	if (r == -ESTALE || s->met || (!r && in.nlink))
		return;
	if (r < 0 || !op_keeps_removed(&env, &in))
		free_one(v, ino);
	else if (orphans_add(s->orphans, (struct orphan_id){ ino, in.parent },
			     volume_patience_ms(v)) < 0)
		s->orphans_due = true;
}

/* False: there is none. One that cannot be freed must not keep the others. */
static bool free_unused(struct volume *v)
{
	struct op_env env = commit_env(v);
	struct serving *s = v->serving;
	uint64_t inos[FREED_MAX], ino;
	size_t nr = 0;
	int r = 0;

	while (!r && nr < FREED_MAX && v->txn.meta.len < FREED_BYTES &&
	       (ino = orphans_take_unused(s->orphans))) {
		if (session_is_open(s->sessions, ino))
			continue;
		inos[nr++] = ino;
		r = op_free_unclaimed(&env, ino, &v->txn);
	}
	if (nr && !r)
		r = quota_settle(env.view, env.served_ms, &v->txn, true, NULL);
	if (nr && commit_txn(v, r) < 0)
		for (size_t i = 0; i < nr; i++)
			free_one(v, inos[i]);
	return nr;
}

bool orphan_io_step(struct volume *v)
{
	struct serving *s = v->serving;
	uint64_t ino;

	if (!v->serves || !sessions_settled(s->sessions))
		return false;
	/* Leftovers come before the next request, which a quota might refuse because of them. */
	if (s->orphans_due)
		note_leftovers(v);
	if (!s->nr_reap)
		return free_unused(v);
	ino = s->reap[--s->nr_reap];
	if (!session_is_open(s->sessions, ino))
		look_at(v, ino);
	return true;
}
