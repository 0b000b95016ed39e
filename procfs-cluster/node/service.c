/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Life of a request: handler (loop) -> run (worker) -> finish (loop): reply, or for what cfs-migrated decides, ask it
 * and reply when it answers. The request's message stays valid until the reply, so the worker reads it in place.
 */
#include "procfs-cluster/node/service.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/bytes.h"
#include "common/worker.h"
#include "procfs-cluster/node/controls.h"
#include "procfs-cluster/node/mover.h"
#include "wire/text.h"
#include "wire/errors.h"
#include "wire/message.h"
#include "wire/rpc/rpc.h"

/* Requests that may be under way; the next is refused. */
#define TASKS_MAX 1024u
/* A piece of a scan: most nodes need one. */
#define SCAN_BYTES_MAX (1u << 20)

struct proc_service {
	struct rpc *rpc;	/* once it has our handlers */
	struct local *local; /* the worker's while it runs */
	struct mover *mover;
	struct worker *worker;
	unsigned nr_tasks;
};

struct task;
typedef void (*task_fn)(struct task *t);

struct task {
	struct proc_service *service;
	struct rpc_req *rq;
	const void *msg; /* struct msg_<name>_req, borrowed from rq */
	task_fn run;	 /* on the worker */
	task_fn finish;	 /* on the loop; ends in task_reply() */
	int status;
	enum controls_rest rest;
	struct wire_writer data, node;
	union {
		struct msg_proc_scan_rep scan;
		struct msg_proc_where_rep where;
		struct msg_proc_local_rep local;
		struct msg_proc_path_rep path;
		struct msg_proc_link_rep link;
	} rep;
};

static void task_reply(struct task *t, const void *rep)
{
	rpc_reply(t->rq, t->status, t->status ? NULL : rep);
	t->service->nr_tasks--;
	wire_writer_release(&t->data);
	wire_writer_release(&t->node);
	free(t);
}

static void finish(void *arg)
{
	struct task *t = arg;

	t->finish(t);
}

static void run(void *arg)
{
	struct task *t = arg;

	t->run(t);
	/* Without memory for the way back: try until there is some, for an unanswered request hangs its caller. */
	worker_back_surely(t->service->worker, finish, t);
}

static void task_start(struct proc_service *s, struct rpc_req *rq, const void *msg, task_fn run_fn, task_fn finish_fn)
{
	struct task *t = s->nr_tasks < TASKS_MAX ? calloc(1, sizeof(*t)) : NULL;
	int r;

	if (!t) {
		rpc_reply(rq, s->nr_tasks < TASKS_MAX ? -ENOMEM : -EAGAIN, NULL);
		return;
	}
	*t = (struct task){ .service = s, .rq = rq, .msg = msg, .run = run_fn, .finish = finish_fn };
	wire_writer_init(&t->data);
	wire_writer_init(&t->node);
	s->nr_tasks++;
	/* From here on it is the worker's: it may have run before this returns. */
	r = worker_do(s->worker, run, t);
	if (r < 0) {
		t->status = r;
		task_reply(t, NULL);
	}
}

static struct wire_blob writer_blob(const struct wire_writer *w)
{
	return (struct wire_blob){ w->buf, (uint32_t)w->len };
}

/* ---- proc_scan ---- */

static void scan_run(struct task *t)
{
	const struct msg_proc_scan_req *m = t->msg;
	uint32_t max = m->max_bytes && m->max_bytes < SCAN_BYTES_MAX ? m->max_bytes : SCAN_BYTES_MAX;

	t->status = local_node(t->service->local, m->node_files, &t->node);
	if (!t->status && m->files)
		t->status = local_scan(t->service->local, m->files, m->after, max, &t->data, &t->rep.scan.next);
}

static void scan_finish(struct task *t)
{
	t->rep.scan.node = writer_blob(&t->node);
	t->rep.scan.procs = writer_blob(&t->data);
	task_reply(t, &t->rep.scan);
}

static void handle_scan(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	task_start(ctx, rq, msg, scan_run, scan_finish);
}

/* ---- proc_read ---- */

static void take_result(struct task *t, int r)
{
	t->status = r < 0 ? r : 0;
	t->rest = r < 0 ? CONTROLS_DONE : (enum controls_rest)r;
}

static void read_run(struct task *t)
{
	take_result(t, controls_read(t->service->local, t->msg, &t->data));
}

static int put_first_words(struct text lines, unsigned nr_words, struct wire_writer *out)
{
	struct text line, word;

	while (text_line(&lines, &line))
		for (unsigned i = 1; i <= nr_words && text_word(&line, &word); i++) {
			text_put(out, word.p, text_len(word));
			text_put(out, i < nr_words ? " " : "\n", 1);
		}
	return out->err;
}

static void mover_answered(void *ctx, int status, const char *text, size_t len)
{
	struct msg_proc_read_rep rep = { .data = { text, (uint32_t)len } };
	struct task *t = ctx;

	t->status = status;
	if (!status && (t->rest == CONTROLS_BRIEF_REASONS || t->rest == CONTROLS_BRIEF_DEPENDS)) {
		t->status = put_first_words(text_of(text, len), t->rest == CONTROLS_BRIEF_REASONS ? 1 : 2, &t->data);
		rep.data = writer_blob(&t->data);
	}
	task_reply(t, &rep);
}

static void read_finish(struct task *t)
{
	const struct msg_proc_read_req *m = t->msg;
	struct msg_proc_read_rep rep = { .data = writer_blob(&t->data) };

	if (t->rest == CONTROLS_DONE)
		task_reply(t, &rep);
	else if (t->rest == CONTROLS_BALANCING)
		mover_balance_file(t->service->mover, &(struct msg_balance_file_req){ m->cpid, m->uid, m->path, 0, "" }, mover_answered, t);
	else if (t->rest == CONTROLS_PROGRESS)
		mover_read(t->service->mover, MSG_move_progress, m->cpid, mover_answered, t);
	else if (t->rest == CONTROLS_DEPENDS || t->rest == CONTROLS_BRIEF_DEPENDS)
		mover_read(t->service->mover, MSG_depends, m->cpid, mover_answered, t);
	else
		mover_read(t->service->mover, MSG_cantmove, m->cpid, mover_answered, t);
}

static void handle_read(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	task_start(ctx, rq, msg, read_run, read_finish);
}

/* ---- proc_path, proc_link ---- */

static void reply_finish(struct task *t)
{
	task_reply(t, &t->rep);
}

static void path_run(struct task *t)
{
	const struct msg_proc_path_req *m = t->msg;
	struct local_request rq = { m->cpid, m->uid, m->gid, m->path };
	int kind = local_path(t->service->local, &rq, m->with_contents ? &t->data : NULL);

	t->status = kind < 0 ? kind : 0;
	t->rep.path = (struct msg_proc_path_rep){ .kind = (uint8_t)kind, .data = writer_blob(&t->data) };
}

static void handle_path(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	task_start(ctx, rq, msg, path_run, reply_finish);
}

static void link_run(struct task *t)
{
	const struct msg_proc_link_req *m = t->msg;
	struct local_request rq = { m->cpid, m->uid, m->gid, m->path };
	struct local_link *link = (struct local_link *)wire_reserve(&t->data, sizeof(*link));

	t->status = link ? local_link(t->service->local, &rq, link) : -ENOMEM;
	if (!t->status)
		t->rep.link = (struct msg_proc_link_rep){ link->mode, link->has_path, link->stand_in };
}

static void handle_link(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	task_start(ctx, rq, msg, link_run, reply_finish);
}

/* ---- proc_where, proc_local ---- */

static void where_run(struct task *t)
{
	const struct msg_proc_where_req *m = t->msg;
	struct msg_proc_where_rep *rep = &t->rep.where;
	struct local_place p;

	t->status = local_where(t->service->local, m->cpid, &p);
	if (!t->status)
		*rep = (struct msg_proc_where_rep){ p.node, p.pid, p.uid, p.gid, p.file_uid, p.file_gid, p.hide };
}

static void handle_where(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	task_start(ctx, rq, msg, where_run, reply_finish);
}

static void local_run(struct task *t)
{
	const struct msg_proc_local_req *m = t->msg;
	uint32_t cpid = 0, tid = 0;

	t->status = local_resolve(t->service->local, m->pid, m->caller, &cpid, &tid);
	t->rep.local = (struct msg_proc_local_rep){ .cpid = cpid, .tid = tid };
}

static void handle_local(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	task_start(ctx, rq, msg, local_run, reply_finish);
}

/* ---- proc_control ---- */

static void control_run(struct task *t)
{
	take_result(t, controls_write(t->service->local, t->msg));
}

static void control_done(void *ctx, int status, const char *text, size_t len)
{
	struct task *t = ctx;

	(void)text;
	(void)len;
	t->status = status;
	task_reply(t, NULL);
}

/* Has cfs-migrated do the rest of M, if there is any. */
static void control_pass_on(struct task *t, const struct msg_proc_control_req *m, mover_done done)
{
	if (t->rest == CONTROLS_MOVE)
		mover_goto(t->service->mover, m->cpid, m->uid, m->writer, m->argument, NULL, done, t);
	else if (t->rest == CONTROLS_SAVE)
		mover_goto(t->service->mover, m->cpid, m->uid, m->writer, "", m->argument, done, t);
	else if (t->rest == CONTROLS_BALANCING)
		mover_balance_file(t->service->mover, &(struct msg_balance_file_req){ m->cpid, m->uid, m->verb, 1, m->argument }, done, t);
	else if (t->rest == CONTROLS_CANCEL)
		mover_cancel(t->service->mover, m->cpid, m->uid, m->writer, done, t);
	else
		done(t, t->status, NULL, 0);
}

static void control_finish(struct task *t)
{
	control_pass_on(t, t->msg, control_done);
}

static void handle_control(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	task_start(ctx, rq, msg, control_run, control_finish);
}

/* ---- proc_control_explained ---- */

static struct msg_proc_control_req control_of(const struct msg_proc_control_explained_req *m)
{
	return (struct msg_proc_control_req){ m->cpid, m->uid, m->writer, m->verb, m->argument };
}

static void explained_run(struct task *t)
{
	struct msg_proc_control_req m = control_of(t->msg);

	take_result(t, controls_write(t->service->local, &m));
}

/* A failure without a reason is the status of the reply, as with proc_control. */
static void explained_done(void *ctx, int status, const char *text, size_t len)
{
	char reason[WIRE_STR_MAX + 1];
	struct msg_proc_control_explained_rep rep = { status ? wire_status_from_errno(status) : 0, reason };
	struct task *t = ctx;

	snprintf(reason, sizeof(reason), "%.*s", (int)len, len ? text : "");
	t->status = len ? 0 : status;
	task_reply(t, &rep);
}

static void explained_finish(struct task *t)
{
	struct msg_proc_control_req m = control_of(t->msg);

	control_pass_on(t, &m, explained_done);
}

static void handle_explained(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	task_start(ctx, rq, msg, explained_run, explained_finish);
}

/* ---- the service ---- */

static const struct {
	enum msg_type type;
	rpc_handler handler;
} handlers[] = {
	{ MSG_proc_scan, handle_scan },	  { MSG_proc_read, handle_read },	{ MSG_proc_where, handle_where },
	{ MSG_proc_local, handle_local }, { MSG_proc_control, handle_control }, { MSG_proc_control_explained, handle_explained },
	{ MSG_proc_path, handle_path },	  { MSG_proc_link, handle_link },
};

int proc_service_new(uv_loop_t *loop, struct rpc *rpc, const struct proc_service_conf *conf, struct proc_service **ret)
{
	struct local_conf local = { conf->proc_dir ? conf->proc_dir : "/proc", conf->state_dir, conf->node_id, conf->pid_bits };
	struct proc_service *s = calloc(1, sizeof(*s));
	int r;

	if (!s)
		return -ENOMEM;
	r = local_new(&local, &s->local);
	if (!r)
		r = mover_new(rpc, conf->migrated_host, conf->migrated_port, &s->mover);
	if (!r)
		r = worker_new(loop, &s->worker);
	if (r < 0) {
		proc_service_free(s);
		return r;
	}
	for (size_t i = 0; i < ARRAY_LEN(handlers); i++)
		rpc_handle(rpc, handlers[i].type, handlers[i].handler, s);
	s->rpc = rpc;
	*ret = s;
	return 0;
}

void proc_service_free(struct proc_service *s)
{
	if (!s)
		return;
	for (size_t i = 0; i < ARRAY_LEN(handlers) && s->rpc; i++)
		rpc_handle(s->rpc, handlers[i].type, NULL, NULL);
	/* The worker's last answers may still ask the mover, which then ends them. */
	worker_free(s->worker);
	mover_free(s->mover);
	local_free(s->local);
	free(s);
}
