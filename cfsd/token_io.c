/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tokens and the wire: revokes go out on the connection of the session, grants come along with replies. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "cfsd/volume.h"
#include "common/bytes.h"
#include "common/log.h"
#include "fs/meta_key.h"

/* ---- revokes ---- */

struct revoke {
	struct volume *v; /* holds a reference */
	uint64_t generation, session, ino;
	uint32_t tokens;
};

static void revoke_done(void *ctx, int status, const void *rep)
{
	struct revoke *rv = ctx;
	struct volume *v = rv->v;

	(void)rep;
	/* Any answer is one: a client that refuses to drop has its reasons (it has nothing), or is broken. No answer
	   is left to the deadline. */
	if (status != -ECONNRESET && status != -ETIMEDOUT && status != -ECANCELED && v->tokens &&
	    v->generation == rv->generation)
		token_revoked(v->tokens, rv->session, rv->ino, rv->tokens);
	volume_unref(v);
	free(rv);
}

/* The session may have told its processes of the inode without asking, up to now. */
static void note_told(void *ctx, uint64_t session, uint64_t ino)
{
	struct volume *v = ctx;

	recent_note(v->told, ino, session, volume_now_ms(v));
}

static void on_revoke(void *ctx, uint64_t session, uint64_t ino, uint32_t tokens)
{
	struct volume *v = ctx;
	struct msg_revoke_req req = { .fs = v->fs, .epoch = v->epoch, .ino = ino, .tokens = tokens };
	struct rpc_conn *conn = (struct rpc_conn *)session_conn(v->sessions, session);
	struct revoke *rv;

	if (!conn)
		return;
	if (tokens & TOKEN_ATTR)
		note_told(v, session, ino);
	if (tokens & TOKEN_LISTING)
		token_each_listed(v->tokens, session, ino, note_told);
	rv = malloc(sizeof(*rv));
	if (!rv)
		return;
	*rv = (struct revoke){ v, v->generation, session, ino, tokens };
	if (rpc_call(conn, MSG_revoke, &req, 0, revoke_done, rv) < 0)
		free(rv);
	else
		v->refs++;
}

static void on_ready(void *ctx, void *op)
{
	(void)ctx;
	request_ready(op);
}

static void on_fenced(void *ctx, uint64_t session)
{
	struct volume *v = ctx;

	log_warn("token", "%s: session %016" PRIx64 " did not give its tokens back: fenced", v->name, session);
	volume_fence(v, session);
}

/* ---- who may store into a file: M|ino -> le64 session ---- */

static void on_stores(void *ctx, uint64_t ino, uint64_t session)
{
	struct meta_key k;
	uint8_t val[8];

	meta_key_mapped(&k, ino);
	put_le64(val, session);
	volume_note(ctx, &k, session ? val : NULL, sizeof(val));
}

int token_io_restore(void *ctx, const void *key, size_t klen, const void *val, size_t vlen)
{
	struct volume *v = ctx;
	uint64_t ino;

	if (!meta_key_number(key, klen, META_MAPPED, &ino) || vlen != sizeof(uint64_t))
		return -EBADMSG;
	if (session_is_known(v->sessions, get_le64(val)))
		return token_restore(v->tokens, get_le64(val), ino, volume_now_ms(v));
	on_stores(v, ino, 0);
	return 0;
}

/* ---- who is away with pages that come late: P|ino|session ---- */

static void on_voided(void *ctx, uint64_t session, uint64_t ino)
{
	struct volume *v = ctx;
	struct meta_key k;

	late_begin(&v->late_pages, session, ino, false);
	meta_key_late(&k, ino, session);
	volume_note(v, &k, "", 0);
}

static void forget_late(void *ctx, uint64_t session, uint64_t ino)
{
	struct meta_key k;

	meta_key_late(&k, ino, session);
	volume_note(ctx, &k, NULL, 0);
}

void token_io_not_away(struct volume *v, uint64_t session)
{
	late_each(v->late_pages, session, forget_late, v);
}

int token_io_restore_late(void *ctx, const void *key, size_t klen, const void *val, size_t vlen)
{
	struct volume *v = ctx;
	uint64_t ino, session;

	(void)val;
	(void)vlen;
	if (!meta_key_number(key, klen, META_LATE, &ino) || !meta_key_lock_session(key, klen, &session))
		return -EBADMSG;
	if (session_is_known(v->sessions, session))
		late_begin(&v->late_pages, session, ino, true);
	else
		forget_late(v, session, ino);
	return 0;
}

const struct token_events token_io_events = { on_revoke, on_ready, on_fenced, on_stores, on_voided };

/* ---- grants ---- */

int token_io_grant(struct request *r)
{
	const struct op_outcome outcome = request_outcome(r);
	const struct op_grant *g = outcome.grants;
	/* Of who has lost the connection while the operation waited nothing could be taken back. */
	bool there = session_conn(r->v->sessions, r->session);
	/* During a move no reply brings tokens (token_io_check()), but for a moment its pages are there all the same, and others must ask for them. */
	uint32_t kinds = move_grants(r->v->move) ? UINT32_MAX : TOKEN_DATA | TOKEN_STORE;

	for (size_t i = 0; i < OP_GRANTS_MAX && g[i].tokens; i++)
		*g[i].tokens = there && g[i].ino ? token_grant(r->v->tokens, r->session, g[i].ino, g[i].want & kinds, volume_now_ms(r->v),
						      &r->stamps[i]) : 0;
	if (outcome.listed && *g[0].tokens)
		*g[0].tokens |= token_grant_listing(r->v->tokens, &r->stamps[0], *outcome.listed, volume_now_ms(r->v));
	/* The next server must know who may store before that one does: the reply waits for this record. */
	return g[0].tokens && *g[0].tokens & TOKEN_STORE ? volume_commit_notes(r->v) : 0;
}

void token_io_check(struct request *r)
{
	const struct op_outcome outcome = request_outcome(r);
	const struct op_grant *g = outcome.grants;

	for (size_t i = 0; i < OP_GRANTS_MAX && g[i].tokens; i++)
		*g[i].tokens &= r->v->tokens && move_grants(r->v->move) ? token_still(r->v->tokens, &r->stamps[i]) : 0;
}
