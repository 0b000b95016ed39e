/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/guest/away_check.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/log.h"
#include "migrate/guest/context.h"
#include "migrate/guest/guest.h"

#define INTERVAL_MS 10000
#define TIMEOUT_MS 5000

struct question {
	struct service *svc;
	char job[JOB_ID_MAX];
	uint32_t node;
};

/* A node has a job as a guest before the source notes the move, and until it notes the next one. */
static void on_known(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const char *id = ((const struct msg_job_known_req *)msg)->job;
	struct service *svc = ctx;
	struct away away;
	const int r = away_read(svc->conf.state_dir, id, &away);
	const struct msg_job_known_rep rep = { guest_to_read(svc, id) || r != -ENOENT };

	(void)conn;
	if (!r)
		away_release(&away);
	rpc_reply(rq, 0, &rep);
}

/* Without an answer the job may still run. An older node answers ENOSYS. */
static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_job_known_rep *rep = msg;
	struct question *q = ctx;

	if (!status && !rep->known && guest_went_to(q->svc, q->job) == q->node) {
		log_info("migrate", "job %s has ended on %s", q->job,
			 service_node_name(q->svc, q->node));
		away_remove(q->svc->conf.state_dir, q->job);
	}
	free(q);
}

static void ask(void *ctx, const char *id)
{
	struct service *svc = ctx;
	const uint32_t to = guest_went_to(svc, id);
	const struct config_node *node = to ? service_node(svc, to) : NULL;
	struct question *q = node && node->state == NODE_UP ? malloc(sizeof(*q)) : NULL;

	if (!q)
		return;
	*q = (struct question){ .svc = svc, .node = to };
	snprintf(q->job, sizeof(q->job), "%s", id);
	service_call(svc, to, MSG_job_known, &(struct msg_job_known_req){ q->job }, TIMEOUT_MS,
		     answered, q);
}

void away_check_tick(struct service *svc)
{
	if (uv_now(svc->loop) < svc->away_check_at || jobs_refresh(svc->registry))
		return;
	svc->away_check_at = uv_now(svc->loop) + INTERVAL_MS;
	jobs_each_away_job(svc->registry, ask, svc);
}

void away_check_handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_job_known, on_known, svc);
}
