/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files about balancing at the top of /cluster/proc (files.h). */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cluster/config/config_balance.h"
#include "migrate/balance/best.h"
#include "migrate/balance/decisions.h"
#include "migrate/balance/file_reply.h"
#include "migrate/balance/files.h"
#include "migrate/balance/loads.h"

struct reading {
	struct service *svc;
	struct rpc_req *rq;
	struct wire_writer out;
};

static void finish(struct reading *r)
{
	file_reply(r->rq, &r->out);
	free(r);
}

static const char *state_of(const struct config *c, const struct config_node *n)
{
	if (!config_node_takes_jobs(n))
		return n->use == NODE_WITNESS ? "witness" : "drained";
	return config_node_balances(c, n) ? "on" : "off";
}

static void show_loads(void *ctx)
{
	struct reading *r = ctx;
	const struct config *c = r->svc->config;
	uint32_t fastest = 1;
	struct node_load l;

	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].state == NODE_UP && loads_get(r->svc, c->nodes[i].id, &l))
			fastest = MAX(fastest, l.speed);
	text_printf(&r->out, "node load running cpus speed free_mib state\n");
	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		if (n->state != NODE_UP || !loads_get(r->svc, n->id, &l))
			text_printf(&r->out, "%s - - - - - %s\n", n->name,
				    n->state == NODE_UP ? "unknown" : "down");
		else
			text_printf(&r->out, "%s %.2f %u %.2f %.0f %" PRIu64 " %s\n", n->name,
				    1000.0 * l.runnable / l.millicpus, l.runnable,
				    l.millicpus / 1000.0, 100.0 * l.speed / fastest,
				    l.free_bytes >> 20, state_of(c, n));
	}
	finish(r);
}

static void show_fastnode(void *ctx, int error, uint32_t node, const char *reason)
{
	struct reading *r = ctx;

	(void)reason;
	r->out.err = error ?: text_printf(&r->out, "%s\n", service_node_name(r->svc, node));
	finish(r);
}

void balance_cluster_file(struct service *svc, struct rpc_req *rq,
			  const struct msg_balance_file_req *req)
{
	const char *programs = svc->config->balanced_programs;
	struct reading *r;

	if (!strcmp(req->file, "decisions")) {
		decisions_reply(svc, rq, req->uid);
		return;
	}
	r = malloc(sizeof(*r));
	if (!r) {
		file_reply_status(rq, -ENOMEM, "");
		return;
	}
	*r = (struct reading){ .svc = svc, .rq = rq };
	if (!strcmp(req->file, "loads")) {
		loads_refresh(svc, LOADS_ALL, NULL, show_loads, r);
	} else if (!strcmp(req->file, "fastnode")) {
		best_choose(svc, &(struct best_request){ .is_dry = true }, show_fastnode, r);
	} else {
		r->out.err = strcmp(req->file, "loadlevellist") ?
				     -EOPNOTSUPP :
				     wire_put_bytes(&r->out, programs, strlen(programs));
		finish(r);
	}
}
