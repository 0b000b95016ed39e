/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One file operation, from the message to the reply.
 *
 *   new -> (waiting for tokens) -> executed -> held until committed -> answered
 *
 * A change is executed once: the slot says whether it was (session.h), the reply record, R|session|slot, what was
 * answered: le64 seq, le16 message number, the reply as on the wire.
 */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cfsd/handover.h"
#include "cfsd/volume.h"
#include "common/bytes.h"
#include "fs/meta_key.h"

enum { RECORD_HEADER = 10, REQUESTS_MAX = 100000 };
/* So long after it was told of an inode a client may be on the way to it. */
enum { WALK_MS = 1000 };

static struct request *request_new(struct volume *v, const struct msg_info *info, struct rpc_req *rq, const void *msg)
{
	struct request *r = calloc(1, sizeof(*r) + info->rep_size);

	if (!r)
		return NULL;
	r->v = v;
	r->rq = rq;
	r->info = info;
	r->msg = msg;
	r->rep = r + 1;
	wire_writer_init(&r->scratch);
	v->nr_requests++;
	return r;
}

struct request *request_begin(struct volume *v, enum msg_type type, struct rpc_req *rq, const void *msg)
{
	return request_new(v, msg_info((uint16_t)type), rq, msg);
}

void request_forget(struct request *r)
{
	wire_writer_release(&r->scratch);
	free(r->record);
	free(r);
}

void request_reply(struct request *r, int status)
{
	/* Every answer passes here. Without the lease another may serve by now, and what is known here may be old. */
	if (!volume_may_answer(r->v))
		status = -EREMCHG;
	if (!status && grown_tell(r))
		return;
	if (!status)
		token_io_check(r);
	/* Another one is about to serve: he will do it. */
	if (status == -EREMCHG && move_is_under_way(r->v))
		move_keep_refused(r->v, r->rq);
	else
		rpc_reply(r->rq, status, r->rep);
	r->v->nr_requests--;
	r->rq = NULL;
	if (!r->nr_told)
		request_forget(r);
}

void request_finish(struct request *r, int status)
{
	struct volume *v = r->v;

	/* What this copy cannot tell is no error of the application's while another copy is good: it is asked again there. */
	if (status < 0)
		loss_hand_over(v);
	if (status < 0 && store_is_unreadable(v->store) && move_is_under_way(v))
		status = -EREMCHG;
	r->status = status;
	r->lsn = store_position(v->store).lsn;
	if (!v->serving || r->lsn <= v->committed)
		request_reply(r, status);
	else
		DL_APPEND(v->held, r);
}

/* ---- reply records ---- */

static int put_record(struct request *r)
{
	struct txn *txn = &r->v->txn;
	struct wire_writer w;
	struct meta_key k;
	uint8_t *head;
	int s;

	wire_writer_init(&w);
	head = wire_reserve(&w, RECORD_HEADER);
	s = w.err;
	if (!s) {
		put_le64(head, r->seq);
		put_le16(head + 8, r->info->number);
		s = r->info->encode_rep(&w, r->rep);
	}
	meta_key_reply(&k, r->session, r->slot);
	if (!s)
		s = batch_put(&txn->meta, k.b, k.len, w.buf, w.len);
	wire_writer_release(&w);
	return s;
}

/* The answer as it was; its tokens are not granted any more (no stamps). */
static int load_record(struct request *r)
{
	struct meta *m = store_meta(r->v->store);
	struct wire_reader rd;
	struct meta_key k;
	size_t len;
	int s;

	meta_key_reply(&k, r->session, r->slot);
	s = m->ops->get(m, k.b, k.len, &r->record, &len);
	if (s < 0)
		return s;
	if (len < RECORD_HEADER || get_le64(r->record) != r->seq)
		return -EBADMSG;
	/* The same slot and seq for something else: a broken client. */
	if (get_le16((uint8_t *)r->record + 8) != r->info->number)
		return -EINVAL;
	rd = (struct wire_reader){ (uint8_t *)r->record + RECORD_HEADER, (uint8_t *)r->record + len };
	s = r->info->decode_rep(&rd, r->rep);
	return !s && request_outcome(r).misfit ? -EINVAL : s;
}

/* ---- opens ---- */

static int hold_opened(struct request *r)
{
	uint64_t ino = request_outcome(r).opens;

	return ino ? session_hold(r->v->sessions, r->session, ino) : 0;
}

static void unhold_opened(struct request *r)
{
	uint64_t ino = request_outcome(r).opens;

	if (ino)
		session_release(r->v->sessions, r->session, ino);
}

/* ---- who is on the way to an inode ---- */

/* A name told the session of an inode: what comes next comes by the inode's number. */
static void note_told(struct request *r)
{
	uint64_t ino = request_outcome(r).told;

	if (ino)
		recent_note(r->v->told, ino, r->session, volume_now_ms(r->v));
}

/* INO loses its last name: does it have to stay for somebody? */
static bool is_wanted(void *ctx, uint64_t ino)
{
	struct request *r = ctx;
	struct volume *v = r->v;
	uint64_t now = volume_now_ms(v), since = now > WALK_MS ? now - WALK_MS : 0;

	v->unnamed_ms = now;
	if (request_needs(r).shared || recent_others(v->told, ino, r->session, since))
		session_linger(v->sessions, ino, now);
	return volume_is_open(v, ino);
}

/* ---- executing ---- */

/* Everything the operation does, into v->txn and r->rep. */
static int run(struct request *r)
{
	struct volume *v = r->v;
	struct op_env env;
	int s, way;

	volume_env(v, &r->scratch, &env);
	env.session = r->session;
	env.is_open = is_wanted;
	env.is_open_ctx = r;
	txn_clear(&v->txn);
	s = op_execute(&env, (enum msg_type)r->info->number, r->msg, r->rep, &v->txn);
	/* A copy that is full may make way for the others. */
	way = s == -ENOSPC ? volume_make_way(v, env.room.taken) : 0;
	if (way) {
		memset(r->rep, 0, r->info->rep_size);
		s = way < 0 ? way : op_execute(&env, (enum msg_type)r->info->number, r->msg, r->rep, &v->txn);
	}
	r->refused = env.refused;
	if (s < 0)
		return s;
	note_told(r);
	late_note(v->late_pages, r->session, (enum msg_type)r->info->number, r->msg, r->rep);
	s = hold_opened(r);
	if (s < 0)
		txn_clear(&v->txn);
	return s;
}

static int run_change(struct request *r)
{
	struct volume *v = r->v;
	int s = late_refuses(v->late_pages, r->session, (enum msg_type)r->info->number, r->msg) ? -EIO : run(r);

	if (s < 0)
		return s;
	/* Nothing changed (a file renamed to itself): to be found out again if it comes again. */
	if (txn_is_empty(&v->txn))
		return 0;
	s = put_record(r);
	if (!s)
		s = volume_commit_txn(v);
	if (s < 0)
		unhold_opened(r);
	return s;
}

static void release(struct volume *v, uint64_t session, uint64_t ino)
{
	session_release(v->sessions, session, ino);
	if (session_holds(v->sessions, session, ino))
		return;
	lock_io_released(v, session, ino);
	token_released(v->tokens, session, ino);
	late_released(&v->late_pages, session, ino);
}

static void execute(struct request *r)
{
	struct volume *v = r->v;
	const struct op_needs needs = request_needs(r);
	bool done;
	int s;

	if (needs.by == OP_BY_WORKER) {
		quota_io_answer(r);
		return;
	}
	if (r->change) {
		uint64_t before = store_position(v->store).lsn;

		grown_watch(r);
		s = run_change(r);
		if ((s == -ENOSPC && free_wait(r)) || (s == -EDQUOT && quota_wait(r)))
			return;
		done = !s && store_position(v->store).lsn > before;
		if (done)
			session_slot_done(v->sessions, r->session, r->slot);
		else
			session_slot_abort(v->sessions, r->session, r->slot);
	} else {
		s = run(r);
		txn_clear(&v->txn);
		if (!s && needs.closes)
			release(v, r->session, needs.closes);
		volume_reap(v);
	}
	if (!s && v->serving)
		s = token_io_grant(r);
	if (!s && v->serving && needs.by == OP_BY_SYNC)
		sync_start(r, needs.syncs);
	else
		request_finish(r, s);
}

/*
 * Runs an operation when no other client has tokens that it conflicts with. Else they are taken back, and then it is
 * looked again for a change: the names may stand for other inodes by then. A read has its turn.
 */
static void execute_when_free(struct request *r)
{
	struct volume *v = r->v;
	struct op_conflict c[OP_CONFLICTS_MAX];
	struct op_env env;

	volume_env(v, &r->scratch, &env);
	if (token_acquire(v->tokens, r->session, c, op_conflicts(&env, (enum msg_type)r->info->number, r->msg, c), r,
			  volume_now_ms(v)))
		execute(r);
	else
		DL_APPEND(v->waiting, r);
}

void request_ready(struct request *r)
{
	DL_DELETE(r->v->waiting, r);
	if (r->tried_ms) {
		memset(r->rep, 0, r->info->rep_size);
		r->scratch.len = 0;
		r->tried_ms = 0;
	}
	volume_check_lease(r->v);
	if (!r->v->serving) {
		if (r->change)
			session_slot_abort(r->v->sessions, r->session, r->slot);
		request_reply(r, -EREMCHG);
	} else if (r->change) {
		execute_when_free(r);
	} else {
		execute(r);
	}
}

/* ---- coming in ---- */

/* It waits for tokens already: the new message is the one to answer, the old one's sender is gone. */
static void take_over(struct volume *v, const struct request *now)
{
	struct request *r;

	DL_FOREACH(v->waiting, r) {
		if (r->session != now->session || r->slot != now->slot || r->seq != now->seq ||
		    r->info != now->info)
			continue;
		rpc_reply(r->rq, -EREMCHG, NULL);
		r->rq = now->rq;
		r->msg = now->msg;
		return;
	}
	rpc_reply(now->rq, -EREMCHG, NULL);
}

static void drop(struct request *r)
{
	r->v->nr_requests--;
	free(r);
}

static void begin_change(struct request *r)
{
	struct volume *v = r->v;
	enum session_slot_state state;
	int s = session_slot_begin(v->sessions, r->session, r->slot, r->seq, &state);

	if (s < 0) {
		request_reply(r, s);
		return;
	}
	if (state == SESSION_BUSY) {
		take_over(v, r);
		drop(r);
		return;
	}
	if (state == SESSION_REPLIED) {
		s = load_record(r);
		if (!s)
			s = hold_opened(r);
		grown_replayed(r);
		request_finish(r, s);
		return;
	}
	execute_when_free(r);
}

void request_handle(struct file_service *svc, const struct msg_info *info, struct rpc_conn *conn, struct rpc_req *rq,
		    const void *msg)
{
	const struct wire_ophdr *h = msg; /* in front of every file operation */
	struct volume *v = volume_find(svc, h->fs);
	struct request *r;

	if (v && move_keep(v, rq))
		return;
	if (!v || !volume_may_serve(v, h->epoch) || !session_speaks(v->sessions, h->session, conn)) {
		rpc_reply(rq, -EREMCHG, NULL);
		return;
	}
	r = v->nr_requests < REQUESTS_MAX ? request_new(v, info, rq, msg) : NULL;
	if (!r) {
		/* Asked again later. */
		rpc_reply(rq, -ETIMEDOUT, NULL);
		return;
	}
	r->session = h->session;
	r->slot = h->slot;
	r->seq = h->seq;
	r->change = op_is_change((enum msg_type)info->number);
	if (r->change)
		begin_change(r);
	else if (request_needs(r).inodes[0].tokens)
		execute_when_free(r);
	else
		execute(r);
}

/* ---- sessions ---- */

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

static int attach(struct volume *v, struct rpc_conn *conn, const struct msg_session_open_req *m)
{
	uint64_t *opens;
	size_t n;
	int s = decode_opens(&m->opens, &opens, &n);

	if (s < 0)
		return s;
	s = session_attach(v->sessions, m->session, conn, opens, n);
	if (s == -ENFILE) {
		s = volume_make_place(v);
		if (!s)
			s = session_attach(v->sessions, m->session, conn, opens, n);
	}
	if (s >= 0)
		token_attach_session(v->tokens, m->session, opens, n);
	free(opens);
	if (s < 0)
		return s;
	token_io_not_away(v, m->session);
	move_session_came(v, m->session);
	txn_clear(&v->txn);
	s = volume_note_session(v, m->session);
	return s < 0 || txn_is_empty(&v->txn) ? s : volume_commit_txn(v);
}

int session_open_handle(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const struct msg_session_open_req *m)
{
	struct request *r = request_begin(v, MSG_session_open, rq, m);
	struct msg_session_open_rep *rep;
	int s;

	if (!r)
		return -ENOMEM;
	rep = r->rep;
	s = attach(v, conn, m);
	if (!s && v->serving)
		s = lock_io_attach(v, m, &r->scratch);
	volume_reap(v);
	*rep = (struct msg_session_open_rep){ .epoch = v->epoch,
					      .slots = SESSION_SLOTS,
					      .root_ino = 1,
					      .max_io = 1 << 20,
					      .max_opens = SESSION_OPENS_MAX,
					      .loss = store_loss(v->store),
					      .lost = { r->scratch.buf, (uint32_t)r->scratch.len } };
	request_finish(r, s);
	return 0;
}

int session_close_handle(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			 const struct msg_session_close_req *m)
{
	struct request *r;
	int s;

	if (!session_speaks(v->sessions, m->session, conn))
		return -EREMCHG;
	r = request_begin(v, MSG_session_close, rq, m);
	if (!r)
		return -ENOMEM;
	s = volume_end_session(v, m->session);
	volume_reap(v);
	request_finish(r, s);
	return 0;
}
