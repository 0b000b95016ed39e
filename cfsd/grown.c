/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A file that others have open grows. Their kernels go by the size they know: a mapping ends there with SIGBUS, and a
 * read(2) whose question for attributes was overtaken finds nothing where data is. So the change is answered only when
 * every mount that has the file open has told its kernel. The same goes for a file that is cut: copy_file_range(2) checks its
 * ranges against the size without asking.
 */
#include <utlist.h>

#include "cfsd/move.h"
#include "cfsd/volume.h"
#include "fs/inode.h"

/* Who takes longer has worse problems: it will be fenced, or is gone. */
enum { TELL_MS = 500 };

/* Which file R may make longer; 0: none. */
static uint64_t may_grow(const struct request *r)
{
	const struct op_needs needs = request_needs(r);

	return needs.resizes ? needs.bytes.ino : 0;
}

struct others {
	const struct request *r;
	uint64_t ino;
	bool any;
};

static void look_for_other(void *ctx, uint64_t id)
{
	struct others *o = ctx;

	o->any |= id != o->r->session && session_holds(o->r->v->sessions, id, o->ino);
}

void grown_watch(struct request *r)
{
	struct others o = { .r = r, .ino = may_grow(r) };
	struct inode in;

	if (!o.ino)
		return;
	sessions_each(r->v->sessions, look_for_other, &o);
	r->watched = o.any && !inode_load(r->v->store, o.ino, &in);
	r->size = r->watched ? in.size : 0;
}

void grown_replayed(struct request *r)
{
	r->watched = may_grow(r);
	r->size = UINT64_MAX; /* Nobody knows whether it grew, so its last byte may not be the one that was written. */
}

static void answered(void *ctx, int status, const void *rep)
{
	struct request *r = ctx;
	struct volume *v = r->v;

	(void)status; /* who cannot be told has lost its session, and asks anew */
	(void)rep;
	r->nr_told--;
	if (!r->nr_told && r->rq) {
		DL_DELETE(v->telling, r);
		request_reply(r, v->generation == r->generation ? 0 : -EREMCHG);
	} else if (!r->nr_told) {
		request_forget(r);
	}
	volume_unref(v);
}

struct telling {
	struct request *r;
	struct msg_grown_req msg;
};

static void tell_one(void *ctx, uint64_t id)
{
	struct telling *t = ctx;
	struct request *r = t->r;
	struct rpc_conn *conn = (struct rpc_conn *)session_conn(r->v->sessions, id);

	if (id == r->session || !conn || !session_holds(r->v->sessions, id, t->msg.ino))
		return;
	if (rpc_call(conn, MSG_grown, &t->msg, TELL_MS, answered, r) < 0)
		return;
	r->nr_told++;
	r->v->refs++;
}

bool grown_tell(struct request *r)
{
	struct volume *v = r->v;
	struct op_outcome o;
	struct telling t = { .r = r };

	if (!r->watched || !v->serving)
		return false;
	r->watched = false;
	o = request_outcome(r);
	if (o.file->size == r->size)
		return false;
	/* Committed after what waited for others was handed on: the same goes for this one (grown_refuse()). */
	if (move_keeps(v->move)) {
		request_reply(r, -EREMCHG);
		return true;
	}
	t.msg = (struct msg_grown_req){ .fs = v->fs, .epoch = v->epoch, .ino = o.file->ino, .size = o.file->size, .last = o.last };
	t.msg.ask = o.file->size < r->size;
	r->generation = v->generation;
	sessions_each(v->sessions, tell_one, &t);
	if (r->nr_told)
		DL_APPEND(v->telling, r);
	return r->nr_told;
}

void grown_refuse(struct volume *v)
{
	struct request *r, *next;

	DL_FOREACH_SAFE(v->telling, r, next) {
		DL_DELETE(v->telling, r);
		request_reply(r, -EREMCHG);
	}
}
