/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * fsync: everything an operation has seen is made durable here, in a worker, and on every member that a commit waits
 * for. A member that cannot is let go (its connection is closed; the core then drops it from the in-sync set), so the
 * answer is always about the members that count.
 */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cfsd/handover.h"
#include "cfsd/volume.h"
#include "common/log.h"

enum asked { ASKED_NOT, ASKED, ASKED_DONE };

struct sync_job {
	struct volume *v;
	struct request *r; /* NULL: answered */
	uint64_t ino;
	unsigned refs; /* the list's, the worker's, one for every member asked */
	bool local_done;
	struct {
		uint32_t node;
		enum asked state;
	} members[CONFIG_MEMBERS_MAX];
	size_t nr_members;
	struct sync_job *prev, *next;
};

struct sync_call {
	struct sync_job *job;
	uint32_t node;
};

/* ---- the server's side ---- */

static void job_unref(struct sync_job *job)
{
	if (--job->refs == 0)
		free(job);
}

static void job_end(struct sync_job *job, int status)
{
	struct request *r = job->r;

	if (!r)
		return;
	job->r = NULL;
	DL_DELETE(job->v->syncs, job);
	request_reply(r, status);
	job_unref(job);
}

static enum asked *member_state(struct sync_job *job, uint32_t node)
{
	for (size_t i = 0; i < job->nr_members; i++)
		if (job->members[i].node == node)
			return &job->members[i].state;
	assert(job->nr_members < CONFIG_MEMBERS_MAX);
	job->members[job->nr_members].node = node;
	job->members[job->nr_members].state = ASKED_NOT;
	return &job->members[job->nr_members++].state;
}

static void let_member_go(struct volume *v, uint32_t node)
{
	const struct follower *f = repl_io_follower(v, node);
	struct rpc_conn *conn = f ? f->conn : NULL;

	if (!conn)
		return;
	repl_io_conn_down(v, conn);
	rpc_conn_close(conn);
}

static void member_done(void *ctx, int status, const void *rep)
{
	struct sync_call *call = ctx;
	struct sync_job *job = call->job;

	(void)rep;
	if (job->r) {
		/* Asked anew if it is back by the time somebody looks, and counted until it is dropped. */
		*member_state(job, call->node) = status < 0 ? ASKED_NOT : ASKED_DONE;
		if (status < 0 && status != -ECONNRESET && status != -ECANCELED) {
			log_warn("fs", "%s: node %u cannot make its copy durable: %s", job->v->name, call->node,
				 strerror(-status));
			let_member_go(job->v, call->node);
		}
		if (job->r)
			sync_check(job->v);
	}
	job_unref(job);
	free(call);
}

/* Longer than any disk should take; one that takes longer is let go. */
enum { MEMBER_SYNC_MS = 20000 };

struct member_call {
	struct volume *v; /* a reference */
	struct rpc_conn *conn; /* compared only */
	uint32_t node;
	uint64_t acked;
};

static int call_member(const struct follower *f, struct volume *v, enum msg_type type, const void *req, uint32_t timeout_ms,
		       rpc_done done)
{
	struct member_call *call = malloc(sizeof(*call));
	int r = call ? 0 : -ENOMEM;

	if (!r) {
		*call = (struct member_call){ v, f->conn, f->node, f->acked };
		r = rpc_call(f->conn, type, req, timeout_ms, done, call);
	}
	if (r < 0)
		free(call);
	else
		v->refs++;
	return r;
}

/* The follower it was asked of. NULL: an answer on an earlier connection says nothing about what was sent on this one. */
static struct follower *still_there(const struct member_call *call)
{
	struct follower *f = repl_io_follower(call->v, call->node);

	return f && f->conn == call->conn ? f : NULL;
}

static void call_end(struct member_call *call)
{
	volume_unref(call->v);
	free(call);
}

/*
 * Who waits for a member's disk must notice that the member is gone: when all writers wait in fsync nothing is sent that
 * an acknowledgement could be late for, and TCP takes many seconds.
 */
static void heard(void *ctx, int status, const void *rep)
{
	struct member_call *call = ctx;
	struct follower *f = still_there(call);

	(void)rep;
	if (f)
		f->asked = false;
	/* An answer may queue behind records, which are acknowledged meanwhile, or behind a write to a busy disk. */
	if (f && status == -ETIMEDOUT && f->acked == call->acked && !repl_io_is_there(call->v, f)) {
		log_info("fs", "%s: node %u is not heard of any more", call->v->name, call->node);
		let_member_go(call->v, call->node);
	}
	call_end(call);
}

void sync_listen(struct volume *v)
{
	struct msg_ping_req ping = { 0 };
	struct sync_job *job;

	DL_FOREACH(v->syncs, job)
		for (size_t i = 0; i < job->nr_members; i++) {
			struct follower *f = repl_io_follower(v, job->members[i].node);

			if (job->members[i].state == ASKED && f && f->conn && !f->asked)
				f->asked = call_member(f, v, MSG_ping, &ping, TIME_MEMBER_ANSWER_MS, heard) == 0;
		}
}

static void ask_member(struct sync_job *job, const struct follower *f, enum asked *state)
{
	struct msg_repl_sync_req req = {
		.fs = job->v->fs, .epoch = job->v->epoch, .ino = job->ino, .lsn = job->r->lsn
	};
	struct sync_call *call = malloc(sizeof(*call));

	if (!call)
		return;
	*call = (struct sync_call){ job, f->node };
	if (rpc_call(f->conn, MSG_repl_sync, &req, MEMBER_SYNC_MS, member_done, call) < 0) {
		free(call);
		return;
	}
	*state = ASKED;
	job->refs++;
}

/* Has every member that counts done it? Asks those that were not asked yet. */
static bool members_done(struct sync_job *job)
{
	struct volume *v = job->v;
	const struct config_fs *fs = repl_config(v->repl);
	bool all = true;

	for (size_t i = 0; i < fs->nr_members; i++) {
		const struct follower *f = repl_io_follower(v, fs->members[i]);
		enum asked *state;

		if (!repl_waits_for(v->repl, fs->members[i]))
			continue;
		state = member_state(job, fs->members[i]);
		if (*state == ASKED_NOT && f && f->conn)
			ask_member(job, f, state);
		all &= *state == ASKED_DONE;
	}
	return all;
}

void sync_check(struct volume *v)
{
	struct sync_job *job, *next;

	DL_FOREACH_SAFE(v->syncs, job, next)
		if (members_done(job) && job->local_done && job->r->lsn <= v->committed)
			job_end(job, 0);
}

static int sync_here(struct store *s, void *ctx)
{
	const struct sync_job *job = ctx;

	return store_sync(s, job->ino);
}

/* Not durable here: what the application is to be told. The next server may say otherwise. */
static int failure(const struct volume *v, int status)
{
	return v->sync_failed && move_is_under_way(v) ? -EREMCHG : status == -ENOSPC ? -ENOSPC : -EIO;
}

static void local_done(void *ctx, int status)
{
	struct sync_job *job = ctx;
	struct volume *v = job->v;

	loss_check(v, status);
	/* Another sync may have been told of what this one was to write. */
	if (!status && v->sync_failed)
		status = -EIO;
	job->local_done = !status;
	if (job->r && status < 0)
		job_end(job, failure(v, status));
	else if (job->r)
		sync_check(v);
	job_unref(job);
}

void sync_start(struct request *r, uint64_t ino)
{
	struct sync_job *job = r->v->sync_failed ? NULL : calloc(1, sizeof(*job));
	int s = job ? 0 : r->v->sync_failed ? failure(r->v, -EIO) : -ENOMEM;

	r->lsn = store_position(r->v->store).lsn;
	if (!s) {
		*job = (struct sync_job){ .v = r->v, .r = r, .ino = ino, .refs = 2 };
		s = offload(r->v, sync_here, local_done, job);
	}
	if (s < 0) {
		free(job);
		request_reply(r, s);
		return;
	}
	DL_APPEND(r->v->syncs, job);
	members_done(job);
}

void sync_stop(struct volume *v)
{
	while (v->syncs)
		job_end(v->syncs, -EREMCHG);
}

/* ---- a member that joins ---- */

static void member_synced(void *ctx, int status, const void *rep)
{
	struct member_call *call = ctx;

	(void)rep;
	if (still_there(call))
		volume_step(call->v,
			    &(struct repl_event){ .type = REPL_EV_SYNCED, .node = call->node, .status = status });
	call_end(call);
}

void sync_member(struct volume *v, uint32_t node, uint64_t lsn)
{
	struct msg_repl_sync_req req = { .fs = v->fs, .epoch = v->epoch, .lsn = lsn };
	const struct follower *f = repl_io_follower(v, node);
	int r = f && f->conn ? call_member(f, v, MSG_repl_sync, &req, MEMBER_SYNC_MS, member_synced) : -ENOTCONN;

	if (r < 0)
		volume_step(v, &(struct repl_event){ .type = REPL_EV_SYNCED, .node = node, .status = r });
}

/* ---- the member's side ---- */

struct serving {
	struct volume *v; /* the worker holds a reference */
	struct rpc_req *rq;
	uint64_t ino;
};

static int serve_run(struct store *store, void *ctx)
{
	const struct serving *s = ctx;

	return store_sync(store, s->ino);
}

static void serve_done(void *ctx, int status)
{
	struct serving *s = ctx;
	struct volume *v = s->v;

	if (!status && v->sync_failed)
		status = -EIO;
	rpc_reply(s->rq, status, NULL);
	free(s);
	loss_check(v, status);
}

void sync_serve(struct volume *v, struct rpc_req *rq, const struct msg_repl_sync_req *m)
{
	struct serving *s = malloc(sizeof(*s));
	int r = -EREMCHG;

	if (!s) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	*s = (struct serving){ v, rq, m->ino };
	if (m->epoch >= repl_epoch(v->repl) || repl_config(v->repl)->server == v->source_node)
		r = repl_copy(v->repl) == LEASE_COPY_WHOLE && store_position(v->store).lsn >= m->lsn ? 0 : -EAGAIN;
	if (!r)
		r = offload(v, serve_run, serve_done, s);
	if (r < 0) {
		free(s);
		rpc_reply(rq, r, NULL);
	}
}
