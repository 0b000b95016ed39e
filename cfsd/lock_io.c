/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Locks and the wire: requests of mounts, recalls to them, and the notes of who may hold what (L| keys). What the core
 * (lock.h) wants done is done in its order; only a recall waits until the mount has been sent what it was answered before.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cfsd/handover.h"
#include "cfsd/volume.h"
#include "common/log.h"
#include "fs/meta_key.h"
#include "wire/fileop.h"

/* ---- notes ---- */

static void note(struct volume *v, const struct lock_action *a)
{
	struct meta_key k;

	meta_key_lock(&k, a->ino, a->session);
	volume_note(v, &k, a->may_hold ? "" : NULL, 0);
}

int lock_io_restore(struct volume *v, const void *key, size_t klen)
{
	uint64_t ino, session;

	if (!meta_key_number(key, klen, META_LOCK, &ino) || !meta_key_lock_session(key, klen, &session))
		return -EBADMSG;
	if (session_is_known(v->sessions, session))
		return lock_restore(v->locks, session, ino, volume_now_ms(v));
	/* It was forgotten, and the server with it before it came to this. */
	note(v, &(struct lock_action){ .ino = ino, .session = session });
	return 0;
}

/* ---- recalls ---- */

struct recall {
	struct volume *v; /* holds a reference */
	uint64_t generation, session, ino, yours;
};

static void returned(struct volume *v, uint64_t session, uint64_t ino, uint64_t yours, const struct wire_blob *list)
{
	struct wire_filelock *locks;
	size_t n;

	/* A broken client: it is fenced, as if it had not answered. */
	if (filelock_decode(list, &locks, &n) < 0)
		return;
	lock_returned(v->locks, session, ino, yours, locks, n, volume_now_ms(v));
	free(locks);
}

static void recall_done(void *ctx, int status, const void *rep_)
{
	const struct msg_lock_recall_rep *rep = rep_;
	struct recall *rc = ctx;
	struct volume *v = rc->v;

	if (!status && v->locks && v->generation == rc->generation)
		returned(v, rc->session, rc->ino, rc->yours, &rep->locks);
	volume_unref(v);
	free(rc);
}

/* What does not reach the mount is not answered, and it is fenced. */
static void recall(struct volume *v, const struct lock_action *a)
{
	struct msg_lock_recall_req req = { .fs = v->fs, .epoch = v->epoch, .ino = a->ino };
	struct rpc_conn *conn = (struct rpc_conn *)session_conn(v->sessions, a->session);
	struct recall *rc = conn ? malloc(sizeof(*rc)) : NULL;

	if (!rc)
		return;
	*rc = (struct recall){ v, v->generation, a->session, a->ino, a->yours };
	if (rpc_call(conn, MSG_lock_recall, &req, 0, recall_done, rc) < 0)
		free(rc);
	else
		v->refs++;
}

static bool is_owed_an_answer(const struct volume *v, uint64_t session)
{
	const struct request *r;

	DL_FOREACH(v->held, r)
		if (r->session == session && request_needs(r).by == OP_BY_LOCKS)
			return true;
	return false;
}

/* ---- what the core wants done ---- */

static void answer(struct volume *v, const struct lock_action *a)
{
	struct request *r = a->op;
	struct msg_lock_rep *rep = r->rep;
	int s = volume_commit_notes(v);

	rep->yours = a->yours;
	rep->lock = a->lock;
	DL_DELETE(v->locking, r);
	request_finish(r, s < 0 ? s : a->status);
}

static void carry_out(struct volume *v, const struct lock_action *a)
{
	switch (a->kind) {
	case LOCK_NOTE:
		note(v, a);
		break;
	case LOCK_ANSWER:
		answer(v, a);
		break;
	case LOCK_RECALL:
		recall(v, a);
		break;
	case LOCK_FENCE:
		log_warn("lock", "%s: session %016" PRIx64 " did not say which locks it holds: fenced", v->name, a->session);
		volume_fence(v, a->session);
		break;
	}
}

/* Requests that have no answer yet will not get one: their session (0: all) is gone. */
static void cancel(struct volume *v, uint64_t session)
{
	struct request *r, *next;

	DL_FOREACH_SAFE(v->locking, r, next) {
		if ((session && r->session != session) || !lock_cancel(v->locks, r, volume_now_ms(v)))
			continue;
		DL_DELETE(v->locking, r);
		request_reply(r, -EREMCHG);
	}
}

void lock_io_refuse(struct volume *v)
{
	if (v->locks)
		cancel(v, 0);
}

void lock_io_run(struct volume *v)
{
	const struct lock_action *next;

	/* Its start may have failed. */
	if (!v->locks)
		return;
	if (!v->serving)
		cancel(v, 0);
	/* A commit may end serving, and then all the others are refused from within it. */
	while ((next = lock_next_action(v->locks))) {
		struct lock_action a = *next;

		if (a.kind == LOCK_RECALL && is_owed_an_answer(v, a.session))
			break;
		lock_action_done(v->locks);
		carry_out(v, &a);
	}
}

/* ---- sessions ---- */

void lock_io_detach(struct volume *v, uint64_t session)
{
	cancel(v, session);
	lock_detach(v->locks, session, volume_now_ms(v));
}

static void put_lost(void *ctx, uint64_t ino)
{
	wire_put_u64(ctx, &ino);
}

int lock_io_attach(struct volume *v, const struct msg_session_open_req *m, struct wire_writer *ret_lost)
{
	struct wire_filelock *locks;
	size_t n;
	int s = filelock_decode(&m->locks, &locks, &n);

	if (s < 0)
		return s;
	cancel(v, m->session);
	lock_attach(v->locks, m->session, locks, n, put_lost, ret_lost, volume_now_ms(v));
	free(locks);
	return ret_lost->err;
}

void lock_io_released(struct volume *v, uint64_t session, uint64_t ino)
{
	lock_released(v->locks, session, ino, volume_now_ms(v));
}

void lock_io_end(struct volume *v, uint64_t session)
{
	cancel(v, session);
	lock_end(v->locks, session, volume_now_ms(v));
}

void lock_io_tick(struct volume *v)
{
	lock_tick(v->locks, volume_now_ms(v));
	lock_io_run(v);
}

/* ---- requests ---- */

/* NULL: it was refused, or is kept for the next server. */
static struct volume *admit(struct file_service *svc, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct wire_ophdr *h = msg;
	struct volume *v = volume_find(svc, h->fs);

	if (v && move_keep(v, rq))
		return NULL;
	if (v && volume_may_serve(v, h->epoch) && session_speaks(v->sessions, h->session, conn))
		return v;
	rpc_reply(rq, -EREMCHG, NULL);
	return NULL;
}

static void on_lock(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_lock_req *m = msg;
	struct volume *v = admit(ctx, conn, rq, msg);
	struct lock_request lrq = { .lock = m->lock, .wait = m->flags & LOCK_WAIT, .test = m->flags & LOCK_TEST };
	struct request *r;

	if (!v)
		return;
	if (!filelock_is_valid(&m->lock)) {
		rpc_reply(rq, -EINVAL, NULL);
		return;
	}
	r = request_begin(v, MSG_lock, rq, m);
	if (!r) {
		rpc_reply(rq, -ENOLCK, NULL);
		return;
	}
	r->session = m->h.session;
	DL_APPEND(v->locking, r);
	if (m->gives_back)
		returned(v, r->session, m->lock.ino, m->gives_back, &m->locks);
	lrq.lock.session = r->session;
	lrq.op = r;
	lock_ask(v->locks, &lrq, volume_now_ms(v));
}

static void on_lock_cancel(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_lock_cancel_req *m = msg;
	struct volume *v = admit(ctx, conn, rq, msg);
	struct request *r = NULL;

	if (!v)
		return;
	DL_FOREACH(v->locking, r)
		if (r->session == m->h.session && ((const struct msg_lock_req *)r->msg)->id == m->id)
			break;
	if (r && lock_cancel(v->locks, r, volume_now_ms(v))) {
		DL_DELETE(v->locking, r);
		request_finish(r, -EINTR);
	}
	rpc_reply(rq, 0, NULL);
}

static void on_lock_moved(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_lock_moved_req *m = msg;
	struct volume *v = admit(ctx, conn, rq, msg);

	if (!v)
		return;
	if (!m->move) {
		rpc_reply(rq, -EINVAL, NULL);
		return;
	}
	lock_moved(v->locks, m->h.session, m->move, volume_now_ms(v));
	rpc_reply(rq, 0, NULL);
}

void lock_io_handle(struct file_service *svc)
{
	rpc_handle(svc->conf.rpc, MSG_lock_moved, on_lock_moved, svc);
	rpc_handle(svc->conf.rpc, MSG_lock, on_lock, svc);
	rpc_handle(svc->conf.rpc, MSG_lock_cancel, on_lock_cancel, svc);
}
