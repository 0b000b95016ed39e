/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * fsync: everything an operation has seen is made durable here, and on every member that a commit waits
 * for. A member that cannot is let go (its connection is closed; the core then drops it from the in-sync set), so the
 * answer is always about the members that count.
 *
 * The disks are asked at once if a recent record says what is committed (rollback.h). Otherwise they are asked when the
 * operation's records are committed, and a further record says so.
 */
#include "cfsd/replica/sync.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "cfsd/disks/disks.h"
#include "cfsd/store/intent_log.h"
#include "cfsd/volume/disk_sync.h"
#include "cfsd/volume/errand.h"
#include "cfsd/replica/followers.h"
#include "cfsd/volume/handover.h"
#include "cfsd/volume/loss.h"
#include "cfsd/volume/reply.h"
#include "cluster/config/times.h"
#include "common/log.h"
#include "fs/inode/inode.h"

/*
 * A member that takes longer than MEMBER_SYNC_MS is let go. But a busy hard disk can need that long. So a slow member is asked
 * about its disk, and has up to MEMBER_SYNC_MAX_MS while that disk answers.
 */
enum { MEMBER_SYNC_SLOW_MS = 5000, MEMBER_SYNC_MS = 20000, MEMBER_SYNC_MAX_MS = 120000 };

/* A program that goes on syncing has this long to make the next note durable itself. */
enum { NOTE_GRACE_MS = 100 };

enum asked { ASKED_NOT, ASKED, ASKED_DONE };

struct asked_member {
	uint32_t node;
	enum asked state;
	uint64_t asked_ms; /* by volume_patience_ms() */
};

/* The `own` of a request in WAIT_DISKS. */
struct sync_job {
	bool begun, local_done;
	bool retries; /* the request runs again afterwards */
	struct asked_member members[CONFIG_MEMBERS_MAX];
	size_t nr_members;
};

/* ---- the intent log ---- */

/* An older version would not replay it. */
enum { INTENT_LOG_LEVEL = 8, INTENT_SECTORS_LEVEL = 9 };

static int prepare_log(struct store *s, void *ctx)
{
	(void)ctx;
	return intent_log_prepare(store_intent_log(s));
}

static void log_prepared(void *ctx, int status)
{
	loss_check(ctx, status);
}

/* A replica gets its log with the first fsync of a file, which does not wait for it. Objects are too large for one. */
static void want_intent_log(struct volume *v, uint64_t ino)
{
	unsigned level = v->svc->config->level;

	if (ino && level >= INTENT_LOG_LEVEL && !repl_config(v->repl)->is_data &&
	    intent_log_begin(store_intent_log(v->store), level >= INTENT_SECTORS_LEVEL))
		errand_work(v, prepare_log, log_prepared, v);
}

/* ---- the server's side ---- */

static struct sync_job *job_of(const struct request *r)
{
	return r->own;
}

static struct asked_member *job_member(struct sync_job *job, uint32_t node)
{
	for (size_t i = 0; i < job->nr_members; i++)
		if (job->members[i].node == node)
			return &job->members[i];
	assert(job->nr_members < CONFIG_MEMBERS_MAX);
	job->members[job->nr_members] = (struct asked_member){ node, ASKED_NOT };
	return &job->members[job->nr_members++];
}

/* The follower it was asked of. NULL: an answer on an earlier connection says nothing about what was sent on this one. */
static struct follower *still_there(struct volume *v, const struct errand *e)
{
	struct follower *f = follower_of(v, e->node);

	return f && f->conn == e->conn ? f : NULL;
}

static int ask_member(struct volume *v, uint64_t ino, uint64_t lsn, struct errand e)
{
	const struct follower *f = follower_of(v, e.node);
	struct msg_repl_sync_req req = { .fs = v->fs, .epoch = repl_epoch(v->repl), .ino = ino, .lsn = lsn };

	if (!f)
		return -ENOTCONN;
	e.conn = f->conn;
	return errand_call(v, MSG_repl_sync, &req, e);
}

static void lose_unsynced(struct volume *v, uint32_t node, const char *cause)
{
	log_warn("fs", "%s: node %u cannot make its copy durable: %s", v->name, node, cause);
	follower_lose(v, node);
}

static void member_done(struct volume *v, const struct errand *e, int status, const void *rep)
{
	(void)rep;
	/* A member that failed is waited for until it is dropped from the set, and asked anew if it comes back before. */
	job_member(e->r->own, e->node)->state = status < 0 ? ASKED_NOT : ASKED_DONE;
	if (status < 0 && status != -ECONNRESET && status != -ECANCELED)
		lose_unsynced(v, e->node, strerror(-status));
}

/* Has every member that counts done it? Asks those that were not asked yet. */
static bool members_done(struct request *r)
{
	const struct config_fs *fs = repl_config(r->v->repl);
	bool all = true;

	for (size_t i = 0; i < fs->nr_members; i++) {
		struct errand e = { .done = member_done, .timeout_ms = MEMBER_SYNC_MAX_MS, .node = fs->members[i], .r = r };
		struct asked_member *m;

		if (!repl_waits_for(r->v->repl, e.node))
			continue;
		m = job_member(r->own, e.node);
		if (m->state == ASKED_NOT && ask_member(r->v, r->needs.syncs, r->lsn, e) == 0)
			*m = (struct asked_member){ e.node, ASKED, volume_patience_ms(r->v) };
		all &= m->state == ASKED_DONE;
	}
	return all;
}

bool sync_check(struct volume *v)
{
	struct request *r, *next;
	bool has_sequel = false;

	DL_FOREACH_SAFE(v->queues[WAIT_DISKS], r, next) {
		if (!job_of(r)->begun || !members_done(r) || !job_of(r)->local_done || r->lsn > v->serving->committed)
			continue;
		has_sequel |= r->finish || job_of(r)->retries;
		r->has_synced = true;
		if (job_of(r)->retries)
			request_wait(r, WAIT_TURN);
		else
			reply_now(r, 0);
	}
	return has_sequel;
}

/* Not durable here: what the application is to be told. The next server may say otherwise. */
static int failure(const struct volume *v, int status)
{
	return v->sync_failed && handover_is_under_way(v) ? -EREMCHG : status == -ENOSPC ? -ENOSPC : -EIO;
}

static void local_done(void *ctx, int status)
{
	struct request *r = ctx;

	loss_check(r->v, status);
	/* The kernel tells of lost pages once, so another sync may have been told of those that this one was to write. */
	if (!status && r->v->sync_failed)
		status = -EIO;
	job_of(r)->local_done = !status;
	if (!request_is_answered(r) && status < 0)
		reply_now(r, failure(r->v, status));
	request_unref(r);
}

static int enqueue(struct request *r, bool retries)
{
	int s = r->v->sync_failed ? failure(r->v, -EIO) : 0;

	r->lsn = store_position(r->v->store).lsn;
	/* An answer that is late for an earlier job of the request still finds one. */
	if (!r->own)
		r->own = malloc(sizeof(struct sync_job));
	if (s < 0 || !r->own)
		return s < 0 ? s : -ENOMEM;
	*job_of(r) = (struct sync_job){ .retries = retries };
	request_wait(r, WAIT_DISKS);
	return 0;
}

void sync_start(struct request *r)
{
	int s = enqueue(r, false);

	if (s < 0)
		reply_now(r, s);
}

void sync_start_and_retry(struct request *r)
{
	int s = enqueue(r, true);

	if (s < 0)
		reply_now(r, s);
}

int sync_start_own(struct volume *v, uint64_t ino, void (*finish)(struct volume *v, int status))
{
	struct request *r = calloc(1, sizeof(*r));
	int s;

	if (!r)
		return -ENOMEM;
	*r = (struct request){ .v = v, .refs = 1, .finish = finish, .needs.syncs = ino };
	v->nr_requests++;
	s = enqueue(r, false);
	if (s < 0)
		request_take(r);
	return s;
}

/* A failure means that this node stops serving, or that its replica counts as lost. */
static void note_synced(struct volume *v, int status)
{
	(void)v, (void)status;
}

/* Nothing on the disks says yet that the last fsyncs have returned, so a replica that lacks them would look intact. */
static void sync_last_note(struct volume *v)
{
	if (!v->rollback.sync_at_ms || volume_now_ms(v) < v->rollback.sync_at_ms || !v->serves || handover_is_under_way(v) ||
	    v->queues[WAIT_DISKS])
		return;
	v->rollback.sync_at_ms = 0;
	if (repl_config(v->repl)->nr_in_sync > 1 && !rollback_note_committed(v))
		sync_start_own(v, INODE_ROOT, note_synced);
}

bool sync_step(struct volume *v)
{
	struct request *r = v->queues[WAIT_DISKS];
	int s;

	while (r && job_of(r)->begun)
		r = r->next;
	if (!r || (r->lsn > v->serving->committed && !rollback_note_is_recent(v)))
		return false;
	if (r->finish != note_synced)
		v->rollback.sync_at_ms = rollback_note_is_recent(v) ? v->rollback.recent_until_ms + NOTE_GRACE_MS : 0;
	s = rollback_note_is_recent(v) ? 0 : rollback_note_committed(v);
	r->lsn = store_position(v->store).lsn;
	if (!s)
		s = disk_sync_start(v, r->needs.syncs, local_done, r);
	if (s < 0) {
		reply_now(r, s);
		return true;
	}
	want_intent_log(v, r->needs.syncs);
	r->refs++;
	job_of(r)->begun = true;
	/* sync_check() asks the members at the end of this turn, when they have been sent the record. */
	volume_wake(v);
	return true;
}

/*
 * Who waits for a member's disk must notice that the member is gone: when all writers wait in fsync nothing is sent that
 * an acknowledgement could be late for, and TCP takes many seconds.
 */
static void pinged(struct volume *v, const struct errand *e, int status, const void *rep)
{
	struct follower *f = still_there(v, e);

	(void)rep;
	if (f)
		f->asked = false;
	/* An answer may queue behind records, which are acknowledged meanwhile, or behind a write to a busy disk. */
	if (f && status == -ETIMEDOUT && f->acked == e->number && !follower_is_there(v, f)) {
		log_info("fs", "%s: node %u does not answer: disconnecting its replica", v->name, e->node);
		follower_lose(v, e->node);
	}
}

static void ping(struct volume *v, struct follower *f)
{
	struct errand e = { .done = pinged, .conn = f->conn, .timeout_ms = TIME_MEMBER_ANSWER_MS, .node = f->node, .number = f->acked };

	f->asked = errand_call(v, MSG_ping, &(struct msg_ping_req){ 0 }, e) == 0;
}

/* An older version does not know the question, so its disk is not known to answer. */
static void disk_told(struct volume *v, const struct errand *e, int status, const void *rep)
{
	const struct msg_repl_disk_hang_rep *m = rep;
	struct follower *f = still_there(v, e);

	if (f)
		f->is_asked_about_disk = false;
	if (f && !status && v->serving)
		f->disk_works_ms = volume_patience_ms(v) - MIN(m->hang_ms, volume_patience_ms(v));
}

static void ask_about_disk(struct volume *v, struct follower *f)
{
	const struct msg_repl_disk_hang_req req = { v->fs, repl_epoch(v->repl) };
	struct errand e = { .done = disk_told, .conn = f->conn, .timeout_ms = MEMBER_SYNC_MS, .node = f->node };

	f->is_asked_about_disk = errand_call(v, MSG_repl_disk_hang, &req, e) == 0;
}

/* False: the member was let go, which may have ended requests. A stall of this node does not count against it. */
static bool watch_member(struct volume *v, const struct asked_member *m)
{
	struct follower *f = m->state == ASKED ? follower_of(v, m->node) : NULL;
	const uint64_t now_ms = volume_patience_ms(v);
	uint64_t trusted_ms;

	if (!f)
		return true;
	trusted_ms = MAX(m->asked_ms, f->disk_works_ms);
	if (now_ms >= trusted_ms + MEMBER_SYNC_MS) {
		lose_unsynced(v, m->node, "its disk does not answer");
		return false;
	}
	if (now_ms >= trusted_ms + MEMBER_SYNC_SLOW_MS && !f->is_asked_about_disk)
		ask_about_disk(v, f);
	if (!f->asked)
		ping(v, f);
	return true;
}

void sync_tick(struct volume *v)
{
	sync_last_note(v);
	for (const struct request *r = v->queues[WAIT_DISKS]; r; r = r->next) {
		const struct sync_job *job = r->own;

		for (size_t i = 0; i < job->nr_members; i++)
			if (!watch_member(v, &job->members[i]))
				return;
	}
}

/* ---- a member that joins ---- */

static void member_synced(struct volume *v, const struct errand *e, int status, const void *rep)
{
	(void)rep;
	if (still_there(v, e))
		volume_post(v, (struct repl_event){ .type = REPL_EV_SYNCED, .node = e->node, .status = status });
}

void sync_member(struct volume *v, uint32_t node, uint64_t lsn)
{
	int r = ask_member(v, 0, lsn, (struct errand){ .done = member_synced, .timeout_ms = MEMBER_SYNC_MS, .node = node });

	if (r < 0)
		volume_post(v, (struct repl_event){ .type = REPL_EV_SYNCED, .node = node, .status = r });
}

/* ---- the member's side ---- */

struct member_sync {
	struct volume *v; /* the sync holds a reference */
	struct rpc_req *rq;
};

static void serve_done(void *ctx, int status)
{
	struct member_sync *s = ctx;
	struct volume *v = s->v;

	if (!status && v->sync_failed)
		status = -EIO;
	rpc_reply(s->rq, status, NULL);
	free(s);
	loss_check(v, status);
}

void sync_serve(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_repl_sync_req *m = msg;
	struct member_sync *s = malloc(sizeof(*s));
	int r = -EREMCHG;

	(void)conn;
	if (!s) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	*s = (struct member_sync){ v, rq };
	if (m->epoch >= repl_epoch(v->repl) || repl_config(v->repl)->server == v->following.node)
		r = repl_copy(v->repl) == LEASE_COPY_WHOLE && store_position(v->store).lsn >= m->lsn ? 0 : -EAGAIN;
	if (!r)
		r = disk_sync_start(v, m->ino, serve_done, s);
	if (!r)
		want_intent_log(v, m->ino);
	if (r < 0) {
		free(s);
		rpc_reply(rq, r, NULL);
	}
}

void sync_serve_disk_hang(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn, (void)msg;
	rpc_reply(rq, 0, &(struct msg_repl_disk_hang_rep){ disks_replica_hang_ms(v->svc->conf.disks, v->fs) });
}
