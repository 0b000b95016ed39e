/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The connections of jobs that left this node (home.h). Each has a worker, and one question at a time. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/worker.h"
#include "migrate/files/homefs/file_server.h"
#include "migrate/files/home.h"
#include "migrate/files/lock_gate.h"
#include "migrate/files/watch/watch_feed.h"
#include "migrate/files/writers.h"
#include "migrate/guest/context.h"
#include "migrate/guest/quorum.h"
#include "migrate/guest/guest.h"
#include "migrate/files/daemon/guest_home.h"
#include "migrate/files/daemon/home_reboot.h"
#include "migrate/files/daemon/home_serve.h"
#include "migrate/process/rights.h"

struct visitor {
	const struct rpc_conn *conn; /* NULL: it has ended */
	struct service *svc;
	uint32_t uid;
	struct worker *worker;
	bool is_over; /* the worker has nothing more to do */
	struct rpc_req *rq; /* NULL: no question is under way; else what follows is the worker's */
	enum msg_type type;
	const void *req;
	int status;
	bool has_rights;
	struct home home;
	struct file_server files;
	bool notes_changes;
	int changed; /* the file that the question has changed, or below 0 */
	uv_work_t noting;
	struct visitor *next;
};

static struct visitor *visitor_of(struct service *svc, const struct rpc_conn *conn)
{
	struct visitor *v;

	LL_SEARCH_SCALAR(svc->visitors, v, conn, conn);
	return v;
}

static void reply(void *arg)
{
	struct visitor *v = arg;

	/* All answers are one blob. */
	rpc_reply(TAKE_PTR(v->rq), v->status, &(struct wire_blob){ v->home.data.buf, (uint32_t)v->home.data.len });
}

/* [thread pool] The visitor's own thread has given up the right to this. */
static void note_change(uv_work_t *work)
{
	struct visitor *v = work->data;

	writers_note_change(v->changed, file_op_author(v->req));
	close(v->changed);
}

static void noted(uv_work_t *work, int status)
{
	(void)status;
	reply(work->data);
}

static void note_and_reply(void *arg)
{
	struct visitor *v = arg;

	v->noting.data = v;
	if (v->changed < 0 || uv_queue_work(v->svc->loop, &v->noting, note_change, noted))
		reply(v);
}

static void hand_back(struct visitor *v, worker_fn fn)
{
	worker_back_surely(v->worker, fn, v);
}

/* [worker] */
static void work(void *arg)
{
	struct visitor *v = arg;
	struct wire_reader data;

	if (v->type == MSG_home_open) {
		const struct wire_origin *o = &((const struct msg_home_open_req *)v->req)->origin;

		home_reboot_await(v->svc->conf.state_dir, v->files.shut_down);
		v->files.has_gate = lock_gate_is_supported();
		v->status = v->home.root < 0 ? v->home.root : rights_become(&(struct rights){ o->uid, o->gid, o->groups });
		v->has_rights = !v->status;
	} else if (v->type == MSG_home_file && v->has_rights) {
		v->status = file_server_answer(&v->files, v->home.root, v->req, &v->home.data);
		if (v->notes_changes && file_op_changes(v->req))
			v->changed = file_server_file_of(&v->files, v->home.root, v->req);
	} else {
		v->status = v->has_rights ? home_answer(&v->home, v->type, v->req, &data) : -EPERM;
	}
	hand_back(v, note_and_reply);
}

static void ask(struct visitor *v, struct rpc_req *rq, enum msg_type type, const void *req)
{
	if (!v || v->rq) {
		rpc_reply(rq, -EINVAL, NULL);
		return;
	}
	v->rq = rq;
	v->type = type;
	v->req = req;
	v->notes_changes = v->svc->has_watched_writers;
	v->changed = -1;
	if (worker_do(v->worker, work, v))
		rpc_reply(TAKE_PTR(v->rq), -ENOMEM, NULL);
}

static void on_open(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct service *svc = ctx;
	struct visitor *v = calloc(1, sizeof(*v));
	int r = !v ? -ENOMEM : visitor_of(svc, conn) ? -EINVAL : worker_new(svc->loop, &v->worker);

	if (r) {
		free(v);
		rpc_reply(rq, r, NULL);
		return;
	}
	v->conn = conn;
	v->svc = svc;
	v->uid = ((const struct msg_home_open_req *)msg)->origin.uid;
	v->home = (struct home){ .root = private_root(getpid()), .spool = SPOOL_NONE };
	wire_writer_init(&v->home.data);
	LL_PREPEND(svc->visitors, v);
	ask(v, rq, MSG_home_open, msg);
}

static void mark_over(void *arg)
{
	((struct visitor *)arg)->is_over = true;
}

/* [worker] */
static void leave(void *arg)
{
	struct visitor *v = arg;

	spool_release(&v->home.spool);
	home_locks_release(&v->home.locks);
	file_server_release(&v->files);
	hand_back(v, mark_over);
}

void home_conn_down(struct service *svc, const struct rpc_conn *conn)
{
	struct visitor *v = visitor_of(svc, conn);

	if (!v)
		return;
	v->conn = NULL;
	if (worker_do(v->worker, leave, v))
		v->is_over = true;
}

void home_tick(struct service *svc)
{
	struct visitor *v, *next;
	struct guest *g;

	LL_FOREACH(svc->guests, g)
		if (g->lacks_mirror)
			guest_mirror_locks(g);
	watch_feeds_expire();
	home_reboot_tick(svc);
	LL_FOREACH_SAFE(svc->visitors, v, next)
	{
		if (!v->is_over || v->rq)
			continue;
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): LL_DELETE has unlinked the freed visitor */
		LL_DELETE(svc->visitors, v);
		worker_free(v->worker);
		home_release(&v->home);
		free(v);
	}
}

void home_stop(struct service *svc)
{
	_cleanup_free_ uint32_t *uids = NULL;
	const struct visitor *v;
	size_t nr;

	LL_COUNT(svc->visitors, v, nr);
	uids = calloc(nr + 1, sizeof(*uids));
	nr = 0;
	LL_FOREACH(uids ? svc->visitors : NULL, v)
		uids[nr++] = v->uid;
	home_reboot_prepare(svc, uids, nr);
}

#define QUESTIONS(X)                                                                    \
	X(home_look) X(home_list) X(home_read) X(home_write) X(home_put)                \
	X(home_lock) X(home_lock_range) X(home_unlock) X(home_file)
#define HANDLER(name)                                                                                \
	static void on_##name(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg) \
	{                                                                                            \
		ask(visitor_of(ctx, conn), rq, MSG_##name, msg);                                     \
	}
#define HANDLE(name) rpc_handle(svc->rpc, MSG_##name, on_##name, svc);
QUESTIONS(HANDLER)

void home_handlers(struct service *svc)
{
	home_reboot_finish(svc);
	rpc_handle(svc->rpc, MSG_tmp_room, home_reboot_on_tmp_room, svc);
	quorum_handle(svc, MSG_home_open, on_open);
	QUESTIONS(HANDLE)
}
