/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A file that others have open grows. Their kernels go by the size they know: a mapping ends there with SIGBUS, and a
 * read(2) whose question for attributes was overtaken finds nothing where data is. So the change is answered only when
 * every mount that has the file open has told its kernel. The same goes for a file that is cut: copy_file_range(2) checks its
 * ranges against the size without asking.
 */
#include "cfsd/clients/grown.h"

#include <errno.h>

#include "cfsd/volume/errand.h"
#include "cfsd/volume/reply.h"
#include "fs/inode/inode.h"

/* Who takes longer has worse problems: it will be fenced, or is gone. */
enum { TELL_MS = 500 };

static bool is_other_holder(const struct request *r, uint64_t session)
{
	return (session != r->session || r->needs.reverts) && session_holds(r->v->serving->sessions, session, r->needs.bytes.ino);
}

static void look_for_other(void *ctx, uint64_t session)
{
	struct request *r = ctx;

	r->watched |= is_other_holder(r, session);
}

void grown_watch(struct request *r)
{
	struct inode in;

	if (r->needs.resizes)
		sessions_each(r->v->serving->sessions, look_for_other, r);
	r->watched = r->watched && !inode_load(store_view(r->v->store), r->needs.bytes.ino, &in);
	r->size = r->watched ? in.size : 0;
}

void grown_replayed(struct request *r)
{
	r->watched = r->needs.resizes;
	r->size = UINT64_MAX; /* Nobody knows whether it grew. */
}

/* The status does not matter: a mount that cannot be told has lost its session, and asks anew. */
static void told(struct volume *v, const struct errand *e, int status, const void *rep)
{
	(void)v, (void)status, (void)rep;
	if (--e->r->nr_told == 0)
		reply_now(e->r, 0);
}

struct telling {
	struct request *r;
	struct msg_grown_req msg;
};

static void tell_one(void *ctx, uint64_t session)
{
	struct telling *t = ctx;
	struct errand e = { .done = told, .session = session, .r = t->r, .timeout_ms = TELL_MS };

	if (is_other_holder(t->r, session) && errand_call(t->r->v, MSG_grown, &t->msg, e) == 0)
		t->r->nr_told++;
}

bool grown_tell(struct request *r)
{
	struct volume *v = r->v;
	struct telling t = { r, { .fs = v->fs, .epoch = v->serving->epoch, .ino = r->needs.bytes.ino } };
	struct op_outcome out;

	if (!r->watched || !volume_may_answer(v))
		return false;
	out = op_outcome(r->kind->type, r->msg, r->rep);
	if (out.file->size == r->size)
		return false;
	/* A mount may be unable to tell its kernel before a READ is answered, and that waits for the next server: so does R. */
	if (move_keeps(v->move.core)) {
		reply_now(r, -EREMCHG);
		return true;
	}
	t.msg.size = out.file->size;
	t.msg.ask = out.file->size < r->size;
	sessions_each(v->serving->sessions, tell_one, &t);
	if (r->nr_told)
		request_wait(r, WAIT_MOUNTS);
	return r->nr_told;
}
