/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/notice.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cluster/local/cpid.h"
#include "common/bytes.h"
#include "migrate/pair/pairs.h"

enum { TIMEOUT_MS = 5000 };

struct pair_notice {
	uint32_t to;
	enum { UNSENT, SENT, DELIVERED } state;
	char job[JOB_ID_MAX];
	struct msg_job_moved_req req;
	struct pair_notice *next;
	uint8_t cpids[];
};

static void add(struct pair_notice **list, const struct guest *g, uint32_t to)
{
	const size_t len = 4 * g->job.nr_pids;
	struct pair_notice *n;

	LL_SEARCH_SCALAR(*list, n, to, to);
	n = n || to == g->svc->conf.node_id ? NULL : calloc(1, sizeof(*n) + len);
	if (!n)
		return;
	n->to = to;
	memcpy(n->job, g->job.id, sizeof(n->job));
	for (size_t i = 0; i < g->job.nr_pids; i++)
		put_le32(n->cpids + 4 * i, g->job.pids[i].cpid);
	n->req = (struct msg_job_moved_req){ n->job,
					     g->svc->conf.node_id,
					     { n->cpids, (uint32_t)len } };
	LL_PREPEND(*list, n);
}

void pair_notices_add(const struct guest *g, uint32_t former_primary)
{
	struct pair_notice *list = NULL;

	add(&list, g, former_primary);
	add(&list, g, g->job.home);
	for (size_t i = 0; i < g->job.nr_pids; i++)
		add(&list, g, cpid_node(g->svc->conf.pid_bits, g->job.pids[i].cpid));
	LL_CONCAT(g->svc->pairs->notices, list);
	pair_notices_tick(g->svc);
}

static void answered(void *ctx, int status, const void *rep)
{
	struct pair_notice *n = ctx;

	(void)rep;
	n->state = status ? UNSENT : DELIVERED;
}

void pair_notices_tick(struct service *svc)
{
	struct pair_notice *n, *next;

	LL_FOREACH_SAFE(svc->pairs->notices, n, next) {
		const struct config_node *to = service_node(svc, n->to);

		if (n->state == SENT)
			continue;
		n->req.node = guest_by_id(svc, n->job) ? svc->conf.node_id :
							 guest_went_to(svc, n->job);
		if (n->state == DELIVERED || !to || !n->req.node || n->req.node == n->to) {
			LL_DELETE(svc->pairs->notices, n);
			free(n);
		} else if (to->state != NODE_DOWN) {
			n->state = SENT;
			service_call(svc, n->to, MSG_job_moved, &n->req, TIMEOUT_MS, answered, n);
		}
	}
}
