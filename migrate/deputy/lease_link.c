/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/lease_link.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/boot.h"
#include "common/cleanup.h"

#define TIMEOUT_MS 5000
#define HOPS_MAX 8

struct call {
	struct lease_link *link;
	char job[JOB_ID_MAX];
	uint32_t node;
	bool is_expected; /* if the node lacks the job, the job is gone */
	struct msg_job_lease_req req;
};

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_job_lease_rep *rep = msg;
	_cleanup_free_ struct call *c = ctx;
	struct lease_link *l = c->link;

	if (strcmp(c->job, l->job) != 0)
		return;
	if (!status && rep->stamp) {
		l->node = c->node;
		l->stamp = rep->stamp;
		l->heard_at = boot_time_ms();
		l->has_started = true;
		l->hops = 0;
	} else if (!status && c->node == l->node) {
		l->node = rep->node;
		l->stamp = 0;
		/* A move gives a new lease. After a crash, two nodes may point at each other. */
		if (l->hops++ < HOPS_MAX)
			l->heard_at = boot_time_ms();
	} else if (status == -ESRCH && c->is_expected && c->node == l->node) {
		l->is_gone = true;
		l->answered(l->ctx);
	}
}

static void connected(void *ctx, int status, struct rpc_conn *conn)
{
	struct call *c = ctx;

	if (status || rpc_call(conn, MSG_job_lease, &c->req, TIMEOUT_MS, answered, c))
		free(c);
}

void lease_link_send(struct lease_link *l, const struct config_node *node, enum lease_action action)
{
	struct call *c = node ? calloc(1, sizeof(*c)) : NULL;

	if (!c)
		return;
	c->link = l;
	c->node = node->id;
	/* A pair's standby may go on with a job that its node has lost, but not with one that
	 * exited. */
	c->is_expected = l->has_started && node->id == l->node &&
			 (!l->is_paired || action == LEASE_REVOKE);
	c->req.job = memcpy(c->job, l->job, sizeof(c->job));
	c->req.revoke = action == LEASE_REVOKE;
	if (action == LEASE_RENEW && node->id == l->node)
		c->req.stamp = l->stamp;
	peers_get(l->peers, node, connected, c);
}

void lease_link_begin(struct lease_link *l, uint64_t key, uint32_t count, uint32_t node)
{
	restart_id_format(key, count, l->is_paired, l->job);
	l->node = node;
	l->stamp = 0;
	l->heard_at = boot_time_ms();
	l->has_started = l->is_gone = false;
}

bool lease_link_has_ended(const struct lease_link *l)
{
	return l->is_gone || boot_time_ms() > l->heard_at + RESTART_LEASE_MS + RESTART_KILL_MS +
						      RESTART_MARGIN_MS;
}
