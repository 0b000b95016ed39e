/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/sweep.h"

#include "cluster/config/config_pair.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "migrate/pair/standby.h"
#include "migrate/pair/term.h"
#include "migrate/pair/undo.h"

struct removal {
	uv_work_t work;
	struct service *svc;
	struct undo_log log;
	int error;
	char reason[UNDO_REASON_MAX];
};

/* After a failure, a later tick finds the same term. */
static void ordered(void *ctx, int status, const void *rep)
{
	struct pairs *pairs = ctx;

	(void)status;
	(void)rep;
	pairs->is_sweeping = false;
}

static void order(struct service *svc, enum config_cmd type, const void *cmd)
{
	svc->pairs->is_sweeping = !service_order(svc, type, cmd, ordered, svc->pairs);
}

/* [worker] */
static void remove_log(uv_work_t *work)
{
	struct removal *r = work->data;

	r->error = undo_end(&r->log, r->reason);
}

static void log_removed(uv_work_t *work, int status)
{
	_cleanup_free_ struct removal *r = work->data;

	(void)status;
	if (r->error)
		log_warn("pair", "an undo log was not removed: %s", r->reason);
	order(r->svc, CMD_pair_end, &(struct cmd_pair_end){ r->log.id });
}

static void end_term(struct service *svc, uint64_t term)
{
	struct removal *r = malloc(sizeof(*r));

	if (!r)
		return;
	*r = (struct removal){ .work.data = r, .svc = svc, .log = { svc->conf.cfs_type, term } };
	svc->pairs->is_sweeping = true;
	uv_queue_work(svc->loop, &r->work, remove_log, log_removed);
}

void pair_sweep(struct service *svc)
{
	for (size_t i = 0; i < svc->config->nr_pairs && !svc->pairs->is_sweeping; i++) {
		const struct config_pair *pair = &svc->config->pairs[i];

		/* A primary that has rebooted must leave the decision to its standby. */
		if ((pair->winner ?: pair->standby) != svc->conf.node_id ||
		    term_exists(svc, pair->term) || pair_standby_exists(svc, pair->term))
			continue;
		if (pair->winner)
			end_term(svc, pair->term);
		else
			order(svc, CMD_pair_decide,
			      &(struct cmd_pair_decide){ pair->term, pair->primary });
	}
}
