/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A mount does not know the leader. It asks the node that answered last, then each voter. If none
 * has records, the lowest voter that answered collects them, or else this node's cfsd.
 */
#include "procfs-cluster/query/summary_cache.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/log.h"

enum { RETRY_MS = 5000 };

struct summary_waiter {
	summary_done done;
	void *ctx;
	struct summary_waiter *next;
};

static void ask(struct summary_cache *c, uint32_t node);

static void finish(struct summary_cache *c, bool is_valid)
{
	struct summary_waiter *waiters = TAKE_PTR(c->waiters), *w, *next;

	c->is_valid = is_valid;
	c->source = is_valid ? c->asked : 0;
	c->fetched_ms = c->host.now_ms(c->host.ctx);
	LL_FOREACH_SAFE(waiters, w, next) {
		w->done(w->ctx, is_valid ? &c->summary : NULL);
		free(w);
	}
}

static void ask_next(struct summary_cache *c)
{
	const struct config *config = c->host.config(c->host.ctx);

	for (const struct config_node *n = config->nodes; n < config->nodes + config->nr_nodes;
	     n++) {
		if (n->voter && n->state == NODE_UP && n->id > c->last_voter &&
		    n->id != c->source) {
			c->last_voter = n->id;
			ask(c, n->id);
			return;
		}
	}
	c->req.is_forced = true;
	ask(c, c->fallback ?: c->self);
}

static int take(struct summary_cache *c, const struct msg_proc_summary_rep *rep)
{
	struct summary fresh;
	int r = summary_decode(rep, &fresh);

	if (r < 0)
		return r;
	if (fresh.nr_missing && !c->summary.nr_missing)
		log_warn("proc",
			 "the sums of the cluster's /proc leave out nodes that do not answer (%u): "
			 "cfs top names them",
			 fresh.nr_missing);
	summary_release(&c->summary);
	c->summary = fresh;
	return 0;
}

static void answered(void *ctx, int status, const void *rep)
{
	struct summary_cache *c = ctx;

	if (!status)
		status = take(c, rep);
	if (status == -EREMCHG && (!c->fallback || c->asked < c->fallback))
		c->fallback = c->asked;
	if (!status || status == -ECANCELED || c->req.is_forced)
		finish(c, !status);
	else
		ask_next(c);
}

static void ask(struct summary_cache *c, uint32_t node)
{
	c->asked = node;
	c->host.call(c->host.ctx, node, MSG_proc_summary, &c->req, SUMMARY_TIMEOUT_MS, answered, c);
}

static void start(struct summary_cache *c)
{
	const struct config_node *last = config_node_by_id(c->host.config(c->host.ctx), c->source);

	c->req = (struct msg_proc_summary_req){ .with_rows = c->with_rows };
	c->last_voter = c->fallback = 0;
	if (last && last->state == NODE_UP)
		ask(c, last->id);
	else
		ask_next(c);
}

void summary_cache_get(struct summary_cache *c, uint32_t max_age_ms, summary_done done, void *ctx)
{
	const uint64_t age_ms = c->host.now_ms(c->host.ctx) - c->fetched_ms;
	struct summary_waiter *w;

	if (c->fetched_ms && age_ms < (c->is_valid ? max_age_ms : RETRY_MS)) {
		struct summary aged = c->summary;

		figures_age(&aged.sums, age_ms);
		done(ctx, c->is_valid ? &aged : NULL);
		return;
	}
	w = malloc(sizeof(*w));
	if (!w) {
		done(ctx, NULL);
		return;
	}
	*w = (struct summary_waiter){ done, ctx, c->waiters };
	c->waiters = w;
	if (!w->next)
		start(c);
}

void summary_cache_release(struct summary_cache *c)
{
	summary_release(&c->summary);
}
