/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Locks and the wire: requests of mounts, recalls to them, and the notes of who may hold what (L| keys). What the core
 * (lock.h) wants done is done in its order; only a recall waits until the mount has been sent what it was answered before.
 */
#include "cfsd/clients/lock_io.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "cfsd/volume/commit.h"
#include "cfsd/volume/errand.h"
#include "cfsd/clients/fence.h"
#include "cfsd/volume/reply.h"
#include "fs/kv/meta_key.h"

/* A mount that is silent for so long is taken to have its files open, so that a request that does not want to wait ends. */
enum { CONFIRM_MS = 1000 };

/* ---- notes ---- */

static void note(struct volume *v, const struct lock_action *a)
{
	commit_note(v, KEY_LOCK(a->ino, a->session), a->may_hold ? "" : NULL, 0);
}

int lock_io_restore(void *ctx, const void *key, size_t klen, const void *val, size_t vlen)
{
	struct volume *v = ctx;
	uint64_t ino, session;

	(void)val;
	(void)vlen;
	if (!meta_key_number(key, klen, META_LOCK, &ino) || !meta_key_lock_session(key, klen, &session))
		return -EBADMSG;
	if (session_is_known(v->serving->sessions, session))
		return lock_restore(v->serving->locks, session, ino, volume_patience_ms(v));
	/* The server that forgot the session ended before it had removed this note. */
	note(v, &(struct lock_action){ .ino = ino, .session = session });
	return 0;
}

/* ---- recalls ---- */

static void returned(struct volume *v, uint64_t session, uint64_t ino, uint64_t yours, const struct wire_blob *list)
{
	struct wire_filelock *locks;
	size_t n;

	/* A broken client: it is fenced, as if it had not answered. */
	if (filelock_decode(list, &locks, &n) < 0)
		return;
	lock_returned(v->serving->locks, session, ino, yours, locks, n, volume_patience_ms(v));
	free(locks);
}

static void recall_done(struct volume *v, const struct errand *e, int status, const void *rep)
{
	if (!status)
		returned(v, e->session, e->ino, e->number, &((const struct msg_lock_recall_rep *)rep)->locks);
}

/* What does not reach the mount is not answered, and it is fenced. */
static void recall(struct volume *v, const struct lock_action *a)
{
	struct msg_lock_recall_req req = { .fs = v->fs, .epoch = v->serving->epoch, .ino = a->ino };

	errand_call(v, MSG_lock_recall, &req,
		    (struct errand){ .done = recall_done, .session = a->session, .ino = a->ino, .number = a->yours });
}

/* An error changes nothing: the locks stand as they are known. A mount of an older version answers ENOSYS. */
bool lock_io_is_node_down(void *ctx, uint64_t session)
{
	const struct volume *v = ctx;
	const struct rpc_conn *conn = session_conn(v->serving->sessions, session);
	const struct config_node *n = conn ? config_node_by_id(v->svc->config, rpc_conn_peer(conn)->node_id) : NULL;

	return n && n->state != NODE_UP;
}

static void confirm_done(struct volume *v, const struct errand *e, int status, const void *rep)
{
	(void)rep;
	/* TCP would take ten seconds to notice that the machine is gone. */
	if (status == -ETIMEDOUT && lock_io_is_node_down(v, e->session))
		fence_session(v, e->session, "confirm its file locks");
	lock_confirmed(v->serving->locks, e->session, e->ino, e->number, volume_patience_ms(v));
}

static void confirm(struct volume *v, const struct lock_action *a)
{
	struct msg_lock_confirm_req req = { .fs = v->fs, .epoch = v->serving->epoch, .ino = a->ino };
	struct errand e = { .done = confirm_done, .timeout_ms = CONFIRM_MS, .session = a->session, .ino = a->ino, .number = a->number };
	int r = errand_call(v, MSG_lock_confirm, &req, e);

	if (r < 0)
		confirm_done(v, &e, r, NULL);
}

static bool is_owed_an_answer(const struct volume *v, uint64_t session)
{
	const struct request *r;

	DL_FOREACH(v->queues[WAIT_COMMIT], r)
		if (r->session == session && r->needs.by == OP_BY_LOCKS)
			return true;
	return false;
}

/* ---- what the core wants done ---- */

static void answer(struct volume *v, const struct lock_action *a)
{
	struct request *r = a->op;
	struct msg_lock_rep *rep = r->rep;
	int s = commit_notes(v);

	rep->yours = a->yours;
	rep->lock = a->lock;
	reply_when_committed(r, s < 0 ? s : a->status);
}

bool lock_io_step(struct volume *v)
{
	const struct lock_action *next = lock_next_action(v->serving->locks);
	struct lock_action a;

	if (!next || (next->kind == LOCK_RECALL && is_owed_an_answer(v, next->session)))
		return false;
	a = *next;
	lock_action_done(v->serving->locks);
	switch (a.kind) {
	case LOCK_NOTE:
		note(v, &a);
		break;
	case LOCK_ANSWER:
		answer(v, &a);
		break;
	case LOCK_RECALL:
		recall(v, &a);
		break;
	case LOCK_CONFIRM:
		confirm(v, &a);
		break;
	case LOCK_FENCE:
		fence_session(v, a.session, "report its file locks");
		break;
	}
	return true;
}

/* ---- what mounts say ---- */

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
	reply_refuse(v, WAIT_LOCK, m->session);
	lock_attach(v->serving->locks, m->session, locks, n, put_lost, ret_lost, volume_patience_ms(v));
	free(locks);
	return ret_lost->err;
}

int lock_io_ask(struct request *r)
{
	const struct msg_lock_req *m = r->msg;
	struct lock_request lrq = { .lock = m->lock, .wait = m->flags & LOCK_WAIT, .test = m->flags & LOCK_TEST, .op = r };

	if (!filelock_is_valid(&m->lock))
		return -EINVAL;
	if (m->gives_back)
		returned(r->v, r->session, m->lock.ino, m->gives_back, &m->locks);
	lrq.lock.session = r->session;
	lock_ask(r->v->serving->locks, &lrq, volume_patience_ms(r->v));
	return 0;
}

void lock_io_cancel(struct request *r)
{
	const struct msg_lock_cancel_req *m = r->msg;
	struct request *asked;

	DL_FOREACH(r->v->queues[WAIT_LOCK], asked)
		if (asked->session == r->session && ((const struct msg_lock_req *)asked->msg)->id == m->id)
			break;
	if (asked && lock_cancel(r->v->serving->locks, asked, volume_patience_ms(r->v)))
		reply_when_committed(asked, -EINTR);
	reply_now(r, 0);
}

/*
 * Every mount of the target node reports a move, and the process may hold its locks through any of
 * them. So the report of one mount must not void the locks in the node's other mounts.
 */
static bool is_of_same_node(void *ctx, uint64_t session)
{
	const struct request *r = ctx;
	const struct rpc_conn *conn = session_conn(r->v->serving->sessions, session);
	const struct rpc_conn *own = session_conn(r->v->serving->sessions, r->session);

	return session == r->session ||
	       (conn && own && rpc_conn_peer(conn)->node_id == rpc_conn_peer(own)->node_id);
}

void lock_io_moved(struct request *r)
{
	const struct msg_lock_moved_req *m = r->msg;

	if (m->move)
		lock_moved(r->v->serving->locks, m->move, is_of_same_node, r, volume_patience_ms(r->v));
	reply_now(r, m->move ? 0 : -EINVAL);
}
