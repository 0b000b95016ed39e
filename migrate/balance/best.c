/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/balance/best.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/balance/loads.h"
#include "migrate/balance/survey.h"
#include "migrate/move/source_state.h"
#include "wire/errors.h"

struct choice {
	struct service *svc;
	struct best_request request;
	struct demand demand; /* as measured */
	struct mignodes allowed;
	struct wire_writer packed; /* `allowed` */
	struct msg_load_reserve_req reserve;
	uint32_t node;
	best_done done;
	void *ctx;
};

static void finish(struct choice *c, int error, const char *reason)
{
	c->done(c->ctx, error, c->node, reason);
	wire_writer_release(&c->packed);
	free(c);
}

/* A lost reservation only makes the next choice worse, but a job needs its list. */
static void reserved(void *ctx, int status, const void *rep)
{
	struct choice *c = ctx;
	char reason[REASON_MAX];

	(void)rep;
	if (!status || !c->packed.len) {
		finish(c, 0, "");
		return;
	}
	format_line(reason, sizeof(reason), "%s cannot take the job's list of allowed nodes: %s",
		    service_node_name(c->svc, c->node),
		    status == -ENOSYS ? "upgrade that node" : wire_error_text(status));
	finish(c, status, reason);
}

static void free_choice(void *ctx, int status, const void *rep)
{
	(void)status;
	(void)rep;
	free(ctx);
}

static void reserve(struct choice *c)
{
	c->reserve = (struct msg_load_reserve_req){ .cpid = c->request.cpid,
						    .threads = MAX(c->demand.threads, 1),
						    .bytes = c->demand.bytes,
						    .uid = c->request.uid };
	/* The move starts at once, so that the next choice sees it leave. It carries its own list.
	 */
	if (c->request.root) {
		c->done(c->ctx, 0, c->node, "");
		loads_reserve(c->svc, c->node, &c->reserve, free_choice, c);
		return;
	}
	if (c->allowed.nr)
		mignodes_put(&c->packed, &c->allowed);
	c->reserve.allowed = (struct wire_blob){ c->packed.buf, (uint32_t)c->packed.len };
	if (c->packed.err)
		finish(c, -ENOMEM, "out of memory");
	else
		loads_reserve(c->svc, c->node, &c->reserve, reserved, c);
}

/* Takes the tree itself out of this node's load, and a thread for each tree that is leaving. */
static void discount(const struct choice *c, struct node_load *self)
{
	uint32_t threads = c->demand.threads;
	const struct source *s;

	LL_FOREACH(c->svc->sources, s) {
		threads += !s->p.dry && s->p.kind == SOURCE_MOVE &&
			   source_verdict(s->state) != MOVE_COMMIT && !s->error;
	}
	self->runnable -= MIN(self->runnable, threads);
	self->free_bytes += c->demand.bytes;
	self->jobs -= c->request.root && self->jobs;
}

static void refreshed(void *ctx)
{
	struct choice *c = ctx;
	const uint32_t own = c->svc->conf.node_id;
	size_t nr;
	_cleanup_free_ struct node_load *nodes = loads_of_targets(c->svc, &c->allowed, &nr);
	struct node_load *self = BY_ID_FIND(nodes, nr, own);
	struct node_load *avoided = BY_ID_FIND(nodes, nr, c->request.avoided);
	const struct node_load *best;

	if (self)
		discount(c, self);
	if (avoided && nr > 1)
		memmove(avoided, avoided + 1, (size_t)(nodes + --nr - avoided) * sizeof(*nodes));
	best = policy_best(nodes, nr, own,
			   (struct demand){ MAX(c->demand.threads, 1), c->demand.bytes });
	c->node = best ? best->id : 0;
	if (!nr && c->allowed.nr)
		finish(c, -EHOSTUNREACH,
		       "all nodes in the process's file mignodes are down, drained or too old: see "
		       "cfs balance");
	else if (!nr)
		finish(c, -EHOSTUNREACH,
		       "all nodes are down, drained or too old to report their load: see cfs "
		       "balance");
	else if (!best)
		finish(c, -ENOMEM,
		       "no other node has enough free memory for the process: see cfs balance");
	else if (c->request.is_dry || (c->request.root && c->node == own))
		finish(c, 0, "");
	else
		reserve(c);
}

static int measure_tree(struct choice *c)
{
	struct survey s = { 0 };
	int r = survey_tree(&s, c->request.root);
	const struct surveyed *root = BY_ID_FIND(s.v, s.nr, (uint32_t)c->request.root);

	if (root) {
		c->demand = root->demand;
		c->request.list = root->list;
	} else if (!r) {
		r = -ESRCH;
	}
	survey_release(&s);
	return r;
}

static void check_named_node(struct choice *c)
{
	char reason[REASON_MAX];

	c->node = c->request.node;
	if (c->node == c->svc->conf.node_id || mignodes_allow(&c->allowed, c->node)) {
		reserve(c);
		return;
	}
	format_line(reason, sizeof(reason),
		    "%s is not in the file mignodes of the calling process: choose one of its "
		    "nodes, or write all to it",
		    service_node_name(c->svc, c->node));
	finish(c, -EPERM, reason);
}

void best_choose(struct service *svc, const struct best_request *request, best_done done, void *ctx)
{
	struct choice *c = malloc(sizeof(*c));
	int r;

	if (!c) {
		done(ctx, -ENOMEM, 0, "out of memory");
		return;
	}
	*c = (struct choice){ .svc = svc, .request = *request, .done = done, .ctx = ctx };
	r = request->root ? measure_tree(c) : 0;
	if (r)
		finish(c, r, r == -ESRCH ? "there is no such process" : "out of memory");
	else if (mignodes_load(svc->conf.run_dir, c->request.list, &c->allowed))
		finish(c, -ENODATA, MIGNODES_UNKNOWN);
	else if (request->node)
		check_named_node(c);
	else
		loads_refresh(svc, LOADS_TARGETS, &c->allowed, refreshed, c);
}

static void placed(void *rq, int error, uint32_t node, const char *reason)
{
	rpc_reply(rq, 0, &(struct msg_job_place_rep){ error ? 0 : node, reason });
}

static void on_place(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_place_req *req = msg;

	(void)conn;
	best_choose(ctx,
		    &(struct best_request){ .list = req->list, .uid = req->uid, .node = req->node },
		    placed, rq);
}

void best_handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_job_place, on_place, svc);
}
