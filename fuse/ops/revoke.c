/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/ops/revoke.h"

#include <stdlib.h>

#include "fs/ops/own.h"
#include "fuse/coherence/lend.h"
#include "fuse/ops/atime.h"
#include "fuse/ops/ops.h"
#include "fuse/coherence/pages.h"
#include "fuse/delegation/tenure.h"
#include "fuse/coherence/referred.h"
#include "fuse/ops/writable.h"
#include "wire/fileop.h"

/* NULL for a connection that we have left: everything granted there was dropped then. */
static struct fstree *served_over(struct mount *m, const struct rpc_conn *conn, uint32_t fs)
{
	struct fstree *t = fstree_find(m, fs);

	return t && client_uses(t->client, conn) ? t : NULL;
}

static void answer(void *rq)
{
	rpc_reply(rq, 0, NULL);
}

/* The tokens are returned, but old pages are still to be written back. */
static void answer_late(void *rq)
{
	rpc_reply(rq, -EINPROGRESS, NULL);
}

/* The kernel's loans end first, and then the message is handled as if it had just come. */
static void again(void *rq)
{
	rpc_req_again(rq);
}

static void on_revoke(void *m, struct rpc_conn *conn, struct rpc_req *rq, const void *msg_)
{
	const struct msg_revoke_req *msg = msg_;
	struct fstree *t = served_over(m, conn, msg->fs);
	const uint64_t ino = msg->ino; /* The message goes with its answer. */
	struct vnode *in = NULL;
	bool takes_turns;

	if (t && lend_recall(t, ino, msg->tokens, again, rq))
		return;
	if (t && msg->tokens & TOKEN_NAMES)
		recent_note(t->stirred, ino, 0, uv_now(t->loop));
	if (t) {
		cache_revoke(t->cache, ino, msg->tokens);
		fuse_op_let_go(t, ino);
		in = vnode_find(t->vnodes, ino);
		tenure_note_revoke(in);
	}
	if (in)
		ahead_revoked(&in->ahead);
	if (in && msg->tokens & TOKEN_NAMES)
		in->stirred_ms = uv_now(t->loop);
	if (in && msg->tokens & TOKEN_ATTR)
		in->told.known = in->has_makers_capability = false;
	if (in && (msg->tokens & (TOKEN_DATA | TOKEN_STORE)) == TOKEN_DATA)
		writable_note_change(t, in);
	takes_turns = in && msg->tokens & TOKEN_NAMES && ahead_takes_turns(&in->ahead, uv_now(t->loop));
	if (msg->tokens & TOKEN_DATA && in)
		pages_revoke_or_late(t, in, msg->tokens, answer, answer_late, rq);
	else
		answer(rq);
	if (takes_turns)
		fuse_op_getattr_ahead(t, ino);
}

/* The tokens of many inodes are taken back. */
struct recall {
	struct fstree *t;
	struct rpc_req *rq;
	size_t nr_left; /* files whose pages are being dropped, and one */
};

static void one_dropped(void *ctx)
{
	struct recall *rc = ctx;

	if (--rc->nr_left)
		return;
	answer(rc->rq);
	free(rc);
}

static void forget(struct recall *rc, uint64_t ino, uint32_t tokens)
{
	struct fstree *t = rc->t;
	struct vnode *in;

	if (tokens & TOKEN_NAMES)
		recent_note(t->stirred, ino, 0, uv_now(t->loop));
	cache_forget(t->cache, ino, tokens);
	fuse_op_let_go(t, ino);
	in = tokens & TOKEN_DATA ? vnode_find(t->vnodes, ino) : NULL;
	if (!in)
		return;
	rc->nr_left++;
	pages_revoke(t, in, tokens, one_dropped, rc);
}

static void on_revoke_batch(void *m, struct rpc_conn *conn, struct rpc_req *rq, const void *msg_)
{
	const struct msg_revoke_batch_req *msg = msg_;
	struct fstree *t = served_over(m, conn, msg->fs);
	struct wire_blob left = msg->tokens;
	struct recall *rc = t && !lend_recall_batch(t, left, again, rq) ? malloc(sizeof(*rc)) : NULL;
	struct wire_handover h;

	if (!t)
		answer(rq);
	/* Without memory it is as if we had not heard. */
	if (!rc)
		return;
	*rc = (struct recall){ t, rq, 1 };
	while (own_next_handover(&left, &h) > 0)
		forget(rc, h.ino, h.tokens);
	one_dropped(rc);
}

static void drop_one(void *ctx, uint64_t ino)
{
	struct recall *rc = ctx;
	struct vnode *in = vnode_find(rc->t->vnodes, ino);

	/* What is being taken back already has no token any more, but pages. */
	if (!cache_pages_granted(rc->t->cache, ino) && !in->revoke)
		return;
	rc->nr_left++;
	pages_recall(rc->t, in, one_dropped, rc);
}

/* Everything is taken back, for another node is about to serve. */
static void on_recall(void *m, struct rpc_conn *conn, struct rpc_req *rq, const void *msg_)
{
	const struct msg_recall_req *msg = msg_;
	struct fstree *t = served_over(m, conn, msg->fs);
	struct recall *rc;

	if (t)
		tenure_give_up(t);
	rc = t && !lend_recall_all(t, again, rq) ? malloc(sizeof(*rc)) : NULL;
	if (!t)
		answer(rq);
	/* Without memory it is as if we had not heard. */
	if (!rc)
		return;
	client_expect_server(t->client, msg->next);
	*rc = (struct recall){ t, rq, 1 };
	vnodes_for_each_open(t->vnodes, drop_one, rc);
	cache_clear(t->cache);
	one_dropped(rc);
}

static void on_tenure_recall(void *m, struct rpc_conn *conn, struct rpc_req *rq, const void *msg_)
{
	const struct msg_tenure_recall_req *msg = msg_;
	struct fstree *t = served_over(m, conn, msg->fs);

	rpc_reply(rq, t ? tenure_recalled(t, msg->tenure, msg->ino) : 0, NULL);
}

static void on_lock_recall(void *m, struct rpc_conn *conn, struct rpc_req *rq, const void *msg_)
{
	const struct msg_lock_recall_req *msg = msg_;
	struct fstree *t = served_over(m, conn, msg->fs);

	if (t)
		locks_recall(t, msg->ino, rq);
	else
		rpc_reply(rq, -EREMCHG, NULL);
}

static void on_lock_confirm(void *m, struct rpc_conn *conn, struct rpc_req *rq, const void *msg_)
{
	const struct msg_lock_confirm_req *msg = msg_;
	struct fstree *t = served_over(m, conn, msg->fs);

	if (t)
		locks_confirm(t, msg->ino, rq);
	else
		rpc_reply(rq, -EREMCHG, NULL);
}

static void on_program_runs(void *m, struct rpc_conn *conn, struct rpc_req *rq, const void *msg_)
{
	const struct msg_program_runs_req *msg = msg_;
	struct fstree *t = served_over(m, conn, msg->fs);

	if (t)
		writable_tell_running(t, msg->ino, rq);
	else
		rpc_reply(rq, -EREMCHG, NULL);
}

static void on_referred(void *m, struct rpc_conn *conn, struct rpc_req *rq, const void *msg_)
{
	const struct msg_referred_req *msg = msg_;
	struct fstree *t = served_over(m, conn, msg->fs);

	if (t)
		referred_answer(t, msg->inodes, rq);
	else
		rpc_reply(rq, -EREMCHG, NULL);
}

static void on_grown(void *m, struct rpc_conn *conn, struct rpc_req *rq, const void *msg_)
{
	const struct msg_grown_req *msg = msg_;
	struct fstree *t = served_over(m, conn, msg->fs);
	struct vnode *in = t ? vnode_find(t->vnodes, msg->ino) : NULL;

	if (in)
		pages_resized(t, in, msg->size, (enum grown_kind)msg->ask, answer, rq);
	else
		answer(rq);
}

static void on_atimes_touched(void *m, struct rpc_conn *conn, struct rpc_req *rq, const void *msg_)
{
	const struct msg_atimes_touched_req *msg = msg_;
	struct fstree *t = served_over(m, conn, msg->fs);

	(void)rq;
	if (t)
		atime_learn(t, msg->accesses);
}

static void on_session_lost(void *m, struct rpc_conn *conn, struct rpc_req *rq, const void *msg_)
{
	const struct msg_session_lost_req *msg = msg_;
	struct fstree *t = served_over(m, conn, msg->fs);

	(void)rq;
	if (t)
		client_reopen(t->client);
}

void revoke_listen(struct mount *m)
{
	rpc_handle(m->rpc, MSG_session_lost, on_session_lost, m);
	rpc_handle(m->rpc, MSG_revoke, on_revoke, m);
	rpc_handle(m->rpc, MSG_revoke_batch, on_revoke_batch, m);
	rpc_handle(m->rpc, MSG_recall, on_recall, m);
	rpc_handle(m->rpc, MSG_tenure_recall, on_tenure_recall, m);
	rpc_handle(m->rpc, MSG_lock_recall, on_lock_recall, m);
	rpc_handle(m->rpc, MSG_lock_confirm, on_lock_confirm, m);
	rpc_handle(m->rpc, MSG_program_runs, on_program_runs, m);
	rpc_handle(m->rpc, MSG_referred, on_referred, m);
	rpc_handle(m->rpc, MSG_grown, on_grown, m);
	rpc_handle(m->rpc, MSG_atimes_touched, on_atimes_touched, m);
}
