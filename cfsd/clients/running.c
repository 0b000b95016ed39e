/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/clients/running.h"

#include <errno.h>

#include "cfsd/volume/errand.h"
#include "cfsd/volume/reply.h"

/* A mount that is silent for so long must not keep a program from being replaced. */
enum { ASK_MS = 1500 };

/* A mount of 19acdda answers ENOSYS. */
static void answered(struct volume *v, const struct errand *e, int status, const void *rep)
{
	struct request *r = e->r;

	(void)v, (void)rep;
	if (--r->nr_told == 0 || status == -ETXTBSY)
		reply_now(r, status == -ETXTBSY ? status : 0);
}

static void ask_one(void *ctx, uint64_t session)
{
	struct request *r = ctx;
	struct volume *v = r->v;
	struct msg_program_runs_req msg = { v->fs, v->serving->epoch, r->needs.rewrites };
	struct errand e = { .done = answered, .session = session, .r = r, .timeout_ms = ASK_MS };

	if (session != r->session && errand_call(v, MSG_program_runs, &msg, e) == 0)
		r->nr_told++;
}

bool running_ask(struct request *r)
{
	if (r->needs.rewrites)
		sessions_each_holder(r->v->serving->sessions, r->needs.rewrites, ask_one, r);
	if (r->nr_told)
		request_wait(r, WAIT_MOUNTS);
	return r->nr_told;
}
