/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/errand.h"

#include <errno.h>
#include <stdlib.h>

struct call {
	struct errand e;
	struct volume *v; /* a reference */
	uint64_t generation;
};

static void call_ended(void *ctx, int status, const void *rep)
{
	struct call *call = ctx;
	const struct errand *e = &call->e;
	struct volume *v = call->v;

	if (!v->closed && (!e->r || !request_is_answered(e->r)) && ((!e->session && !e->of_serving) || v->generation == call->generation))
		e->done(v, e, status, rep);
	if (e->r)
		request_unref(e->r);
	volume_wake(v);
	volume_unref(v);
	free(call);
}

int errand_call(struct volume *v, enum msg_type type, const void *req, struct errand e)
{
	struct rpc_conn *conn = e.conn ? e.conn : (struct rpc_conn *)session_conn(v->serving->sessions, e.session);
	struct call *call = malloc(sizeof(*call));
	int r = !call ? -ENOMEM : !conn ? -ENOTCONN : 0;

	if (!r) {
		*call = (struct call){ e, v, v->generation };
		r = rpc_call(conn, type, req, e.timeout_ms, call_ended, call);
	}
	if (r < 0) {
		free(call);
		return r;
	}
	v->refs++;
	if (e.r)
		e.r->refs++;
	return 0;
}

bool errand_was_answered(int status)
{
	return status != -ECONNRESET && status != -ETIMEDOUT && status != -ECANCELED;
}

struct job {
	uv_work_t work;
	struct volume *v; /* a reference */
	int (*run)(struct store *s, void *ctx);
	void (*done)(void *ctx, int status);
	void *ctx;
	int status;
};

static void job_run(uv_work_t *work)
{
	struct job *job = work->data;

	job->status = job->run(job->v->store, job->ctx);
}

static void job_ended(uv_work_t *work, int cancelled)
{
	struct job *job = work->data;

	job->v->nr_workers--;
	job->done(job->ctx, cancelled ? cancelled : job->status);
	volume_wake(job->v);
	volume_unref(job->v);
	free(job);
}

int errand_work(struct volume *v, int (*fn)(struct store *s, void *ctx), void (*done)(void *ctx, int status), void *ctx)
{
	struct job *job = malloc(sizeof(*job));
	int r;

	if (!job)
		return -ENOMEM;
	*job = (struct job){ .v = v, .run = fn, .done = done, .ctx = ctx };
	job->work.data = job;
	if (v->svc->conf.queue_work)
		r = v->svc->conf.queue_work(v->svc->host.ctx, &job->work, job_run, job_ended);
	else
		r = uv_queue_work(v->svc->conf.loop, &job->work, job_run, job_ended);
	if (r < 0) {
		free(job);
		return r;
	}
	v->refs++;
	v->nr_workers++;
	return 0;
}

int errand_sync_meta(struct store *s, void *ctx)
{
	(void)ctx;
	return meta_sync(store_meta(s));
}
