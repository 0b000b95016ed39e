/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A supervised or declared job needs a lease on every node that it moves to. */
#include <errno.h>

#include "migrate/declared/daemon/declared.h"
#include "migrate/guest/guest_lease.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/pair/standby.h"

static void on_lease(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct msg_job_lease_rep rep = { 0 };

	(void)conn;
	rpc_reply(rq, pair_standby_renew(ctx, msg, &rep) ? 0 : guest_lease_request(ctx, msg, &rep),
		  &rep);
}

static void handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_job_lease, on_lease, svc);
}

/* Before the vote, so that a copy whose source dies cannot resume after the job's restart. */
static void restored(struct target *t)
{
	const uint64_t inherited = pair_standby_lease(t->svc, t->id);

	if (t->guest && inherited)
		guest_lease_inherit(t->guest, inherited);
	else if (t->guest)
		guest_lease_begin(t->guest);
	declared_await_admission(t);
}

static void running(struct target *t)
{
	declared_wake(t->svc);
}

const struct transfer lease_transfer = {
	.skips = SKIP_CHECKPOINTS | SKIP_EPOCHS,
	.handlers = handlers,
	.source_stage[SOURCE_STAGE_CHECK] = declared_check_move,
	.target_stage[TARGET_STAGE_RESTORED] = restored,
	.target_stage[TARGET_STAGE_RUNNING] = running,
};
