/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/guest/guest_lease.h"

#include <errno.h>
#include <sys/param.h>

#include "cluster/config/config_job.h"
#include "common/boot.h"
#include "migrate/deputy/restart.h"

bool guest_is_supervised(const struct guest *g)
{
	return restart_id_key(g->job.id) != 0;
}

bool guest_is_declared(const struct guest *g)
{
	return copy_id_parse(g->job.id).job != 0;
}

static void extended(void *ctx, int status, const struct job_packet *rep, int fd)
{
	(void)rep;
	(void)fd;
	if (status && status != -ECONNRESET)
		guest_kill(ctx);
}

static int extend(struct guest *g, uint64_t until)
{
	g->lease_until = MAX(g->lease_until, until);
	return jobctl_ask(g->jc, JOB_LEASE, JOB_ARGS(.lease_until = (int64_t)until), -1, extended,
			  g);
}

void guest_lease_inherit(struct guest *g, uint64_t until)
{
	if (guest_is_supervised(g) && extend(g, until))
		guest_kill(g);
}

void guest_lease_begin(struct guest *g)
{
	guest_lease_inherit(g, boot_time_ms() + RESTART_LEASE_MS);
}

int guest_lease_request(struct service *svc, const struct msg_job_lease_req *req,
			struct msg_job_lease_rep *rep)
{
	struct guest *g = guest_by_id(svc, req->job);

	if (svc->adopting)
		return -EAGAIN;
	if (!restart_id_key(req->job))
		return -EINVAL;
	/* A copy that is being received may still be discarded. */
	if (!g || (g->target && !g->running)) {
		rep->node = guest_went_to(svc, req->job);
		return g ? -EAGAIN : rep->node ? 0 : -ESRCH;
	}
	if (req->revoke) {
		guest_kill(g);
		return -ESRCH;
	}
	rep->stamp = boot_time_ms();
	return req->stamp && req->stamp <= rep->stamp ? extend(g, req->stamp + RESTART_LEASE_MS) :
							0;
}
