/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tokens and the wire: revokes go out on the connection of the session, grants come along with replies. */
#include "cfsd/clients/token_io.h"

#include <errno.h>
#include <stdlib.h>

#include "cfsd/core/name_log.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/errand.h"
#include "cfsd/clients/fence.h"
#include "common/bytes.h"
#include "fs/kv/meta_key.h"

enum { FREED_ON_LOOP_MAX = 32768 };

/* ---- revokes ---- */

static void on_voided(void *ctx, uint64_t session, uint64_t ino);

static void revoke_done(struct volume *v, const struct errand *e, int status, const void *rep)
{
	(void)rep;
	if (status == -EINPROGRESS && session_holds(v->serving->sessions, e->session, e->ino))
		on_voided(v, e->session, e->ino);
	/* A client that answers with an error has nothing to drop, or is broken. One that does not answer meets the deadline. */
	if (errand_was_answered(status))
		token_revoked(v->serving->tokens, e->session, e->ino, (uint32_t)e->number);
}

/* The session may have told its processes of the inode without asking, up to now. */
static void note_told(void *ctx, uint64_t session, uint64_t ino)
{
	struct volume *v = ctx;

	recent_note(v->serving->told, ino, session, volume_now_ms(v));
}

static void note_all_told(struct volume *v, uint64_t session, uint64_t ino, uint32_t tokens)
{
	if (tokens & TOKEN_ATTR)
		note_told(v, session, ino);
	if (tokens & TOKEN_LISTING && !token_each_listed(v->serving->tokens, session, ino, note_told))
		recent_note_all(v->serving->told, session, volume_now_ms(v));
}

static void on_revoke(void *ctx, uint64_t session, uint64_t ino, uint32_t tokens)
{
	struct volume *v = ctx;
	struct msg_revoke_req req = { .fs = v->fs, .epoch = v->serving->epoch, .ino = ino, .tokens = tokens };

	note_all_told(v, session, ino, tokens);
	if (tokens & TOKEN_NAMES && !v->serving->names)
		v->serving->names = name_log_new();
	errand_call(v, MSG_revoke, &req, (struct errand){ .done = revoke_done, .session = session, .ino = ino, .number = tokens });
}

static void batch_done(struct volume *v, const struct errand *e, int status, const void *rep)
{
	(void)rep;
	/* One that answers with an error has not understood, and meets the deadline, too. */
	if (!status)
		token_batch_revoked(v->serving->tokens, e->session, (uint32_t)e->number);
}

static void on_revoke_batch(void *ctx, const struct token_batch *b)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer w = { 0 };
	struct volume *v = ctx;
	struct msg_revoke_batch_req req = { .fs = v->fs, .epoch = v->serving->epoch };

	for (size_t i = 0; i < b->nr; i++) {
		note_all_told(v, b->session, b->of[i].ino, b->of[i].tokens);
		wire_put_handover(&w, &b->of[i]);
	}
	req.tokens = (struct wire_blob){ w.buf, (uint32_t)w.len };
	if (!w.err)
		errand_call(v, MSG_revoke_batch, &req, (struct errand){ .done = batch_done, .session = b->session, .number = b->number });
}

static void on_fenced(void *ctx, uint64_t session)
{
	fence_session(ctx, session, "return its tokens");
}

/* ---- who may store into a file: M|ino -> le64 session ---- */

static void on_stores(void *ctx, uint64_t ino, uint64_t session)
{
	uint8_t val[8];

	put_le64(val, session);
	commit_note(ctx, KEY_MAPPED(ino), session ? val : NULL, sizeof(val));
}

int token_io_restore(void *ctx, const void *key, size_t klen, const void *val, size_t vlen)
{
	struct volume *v = ctx;
	uint64_t ino;

	if (!meta_key_number(key, klen, META_MAPPED, &ino) || vlen != sizeof(uint64_t))
		return -EBADMSG;
	if (session_is_known(v->serving->sessions, get_le64(val)))
		return token_restore(v->serving->tokens, get_le64(val), ino, volume_now_ms(v));
	on_stores(v, ino, 0);
	return 0;
}

/* ---- who has pages that come late: P|ino|session ---- */

static void begin_late(struct volume *v, uint64_t session, uint64_t ino, bool long_ago)
{
	late_begin(&v->serving->late_pages, session, ino, long_ago);
	commit_note(v, KEY_LATE(ino, session), "", 0);
}

static void on_voided(void *ctx, uint64_t session, uint64_t ino)
{
	begin_late(ctx, session, ino, false);
}

static void forget_late(void *ctx, uint64_t session, uint64_t ino)
{
	commit_note(ctx, KEY_LATE(ino, session), NULL, 0);
}

void token_io_not_late(struct volume *v, uint64_t session, uint64_t ino)
{
	if (!late_has(v->serving->late_pages, session, ino))
		return;
	late_released(&v->serving->late_pages, session, ino);
	forget_late(v, session, ino);
}

static void end_late_if_closed(void *ctx, uint64_t session, uint64_t ino)
{
	struct volume *v = ctx;

	if (!session_holds(v->serving->sessions, session, ino))
		token_io_not_late(v, session, ino);
}

/* An older mount never says that its old pages are gone, so the next server would refuse its good ones. */
void token_io_attached(struct volume *v, uint64_t session, bool is_new, const uint64_t *opens, size_t nr_opens)
{
	token_attach_session(v->serving->tokens, session, opens, nr_opens);
	late_each(v->serving->late_pages, session, end_late_if_closed, v);
	if (v->svc->config->level < FILEOP_LEVEL_MERGE) {
		late_each(v->serving->late_pages, session, forget_late, v);
		return;
	}
	for (size_t i = 0; is_new && i < nr_opens; i++)
		begin_late(v, session, opens[i], true);
}

void token_io_ended(struct volume *v, uint64_t session)
{
	late_each(v->serving->late_pages, session, forget_late, v);
	late_end(&v->serving->late_pages, session);
}

int token_io_restore_late(void *ctx, const void *key, size_t klen, const void *val, size_t vlen)
{
	struct volume *v = ctx;
	uint64_t ino, session;

	(void)val;
	(void)vlen;
	if (!meta_key_number(key, klen, META_LATE, &ino) || !meta_key_lock_session(key, klen, &session))
		return -EBADMSG;
	if (session_is_known(v->serving->sessions, session))
		late_begin(&v->serving->late_pages, session, ino, true);
	else
		forget_late(v, session, ino);
	return 0;
}

const struct token_events token_io_events = { on_revoke, on_fenced, on_stores, on_voided, on_revoke_batch };

/* ---- the end ---- */

static void free_tokens(uv_work_t *work)
{
	tokens_free(work->data);
}

static void tokens_freed(uv_work_t *work, int cancelled)
{
	if (cancelled)
		free_tokens(work);
	free(work);
}

void token_io_free(struct volume *v, struct tokens *tokens)
{
	uv_work_t *work = tokens && tokens_nr_records(tokens) > FREED_ON_LOOP_MAX ? malloc(sizeof(*work)) : NULL;

	if (work)
		work->data = tokens;
	if (work && uv_queue_work(v->svc->conf.loop, work, free_tokens, tokens_freed) == 0)
		return;
	free(work);
	tokens_free(tokens);
}

/* ---- grants ---- */

static void note_name(const struct request *r, const struct op_outcome *outcome)
{
	const struct wire_attr *made = outcome->made;
	const struct name_change c = { r->needs.names[0].entry, made ? made->ino : 0, made ? made->mode : 0 };

	name_log_note(r->v->serving->names, outcome->dir, &c);
}

static void tell_names(struct request *r, const struct op_outcome *outcome)
{
	name_log_read(r->v->serving->names, outcome->names.dir, outcome->names.from, &r->scratch);
	if (!r->scratch.err)
		*outcome->names.field = (struct wire_blob){ r->scratch.buf, (uint32_t)r->scratch.len };
}

int token_io_grant(struct request *r)
{
	struct volume *v = r->v;
	struct tokens *tokens = v->serving->tokens;
	uint64_t now = volume_now_ms(v);
	const struct op_outcome outcome = op_outcome(r->kind->type, r->msg, r->rep);
	const struct op_grant *g = outcome.grants;
	/* A session that lost its connection while the operation waited gets nothing: it could not be taken back. */
	bool there = session_conn(v->serving->sessions, r->session);
	/* During a move no reply brings tokens (reply.c), but its pages are there for a moment all the same, and others must
	   ask for them. */
	uint32_t kinds = move_grants(v->move.core) ? UINT32_MAX : TOKEN_DATA | TOKEN_STORE;

	for (size_t i = 0; i < OP_GRANTS_MAX && g[i].tokens; i++)
		*g[i].tokens = there && g[i].ino ? token_grant(tokens, r->session, g[i].ino, g[i].want & kinds, now, &r->stamps[i]) : 0;
	if (outcome.listed && g[0].tokens && *g[0].tokens)
		*g[0].tokens |= token_grant_listing(tokens, &r->stamps[0], *outcome.listed, now);
	if (v->serving->names && outcome.dir)
		note_name(r, &outcome);
	if (v->serving->names && outcome.names.from && g[0].tokens && *g[0].tokens & TOKEN_NAMES)
		tell_names(r, &outcome);
	/* The next server must know who may store before that one does: the reply waits for this record. */
	return g[0].tokens && *g[0].tokens & TOKEN_STORE ? commit_notes(v) : 0;
}
