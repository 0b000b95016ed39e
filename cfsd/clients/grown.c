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
#include "wire/grown.h"

/* Who takes longer has worse problems: it will be fenced, or is gone. */
enum { TELL_MS = 500 };

/* The session that learns the size from the reply; 0: none. */
static uint64_t informed_session(const struct request *r)
{
	return r->needs.reverts ? 0 : r->session;
}

void grown_watch(struct request *r)
{
	struct inode in;

	if (r->needs.resizes)
		r->watched |= session_others_hold(r->v->serving->sessions, informed_session(r), r->needs.bytes.ino);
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

	if (session != informed_session(t->r) && errand_call(t->r->v, MSG_grown, &t->msg, e) == 0)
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
	if (r->size == UINT64_MAX && !r->needs.cuts && !r->needs.reverts)
		t.msg.ask = GROWN_EARLIER;
	else
		t.msg.ask = out.file->size < r->size ? GROWN_OR_CUT : GROWN_TO_SIZE;
	sessions_each_holder(v->serving->sessions, t.msg.ino, tell_one, &t);
	if (r->nr_told)
		request_wait(r, WAIT_MOUNTS);
	return r->nr_told;
}
