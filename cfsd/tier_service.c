/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier_service.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/tier/tier_task.h"
#include "cluster/config/junction.h"
#include "cluster/member/cluster.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/mailbox.h"
#include "common/nsec.h"
#include "wire/rpc/rpc.h"

enum { LOOK_MS = 1000, TEST_MS = 60000, RETEST_MS = 5000, LOG_AGAIN_MS = 600000 };
/* Between two labels, if their old versions cannot be deleted. Services limit a key's versions. */
enum { RARE_LABEL_MS = 6 * 3600000 };

/* ---- watching ---- */

/* NULL: no entry is free yet. */
static struct tier_watch *watch_of(struct tier_service *s, uint32_t tier)
{
	struct tier_watch *spare = NULL;

	for (struct tier_watch *w = s->watches; w < s->watches + CONFIG_TIERS_MAX; w++) {
		if (w->tier == tier)
			return w;
		if (!w->is_testing && !config_tier_by_id(s->cfsd->config, w->tier))
			spare = w;
	}
	if (spare)
		*spare = (struct tier_watch){ s, tier };
	return spare;
}

/* A problem that the tests do not show, such as an archived object, begins again and again. */
static void note(struct tier_service *s, uint32_t tier, const char *problem)
{
	const struct config_tier *t = config_tier_by_id(s->cfsd->config, tier);
	struct tier_watch *w = t ? watch_of(s, tier) : NULL;
	const uint64_t now = uv_now(&s->cfsd->loop);

	if (!w)
		return;
	snprintf(w->problem, sizeof(w->problem), "%s", problem);
	if (!*problem) {
		if (w->is_end_awaited)
			log_info("tier", "%s works again", t->name);
		w->is_end_awaited = false;
		return;
	}
	w->due_ms = MIN(w->due_ms, now + RETEST_MS);
	if (w->is_end_awaited || (!strcmp(w->logged, problem) && now < w->logged_ms + LOG_AGAIN_MS))
		return;
	log_warn("tier", "%s cannot be used: %s", t->name, problem);
	memcpy(w->logged, w->problem, sizeof(w->logged));
	w->logged_ms = now;
	w->is_end_awaited = true;
}

struct failure {
	struct tier_service *service;
	uint32_t tier;
	char problem[S3_PROBLEM_MAX];
};

static void note_failure(void *arg)
{
	_cleanup_free_ struct failure *f = arg;

	if (f->service->client)
		note(f->service, f->tier, f->problem);
}

/* On any loop's thread. */
static void post_failure(void *ctx, uint32_t tier, const char *problem)
{
	struct failure *f = malloc(sizeof(*f));

	if (!f)
		return;
	*f = (struct failure){ ctx, tier };
	snprintf(f->problem, sizeof(f->problem), "%s", problem);
	if (mailbox_post(f->service->cfsd->mailbox, note_failure, f) < 0)
		free(f);
}

/* ---- the label (docs/design/spreading.md) ---- */

/* Without a lease, the configuration may be that of a backup. */
static bool keeps_label(const struct tier_service *s, const struct config_tier *t)
{
	const struct config_fs *root = config_fs_by_id(s->cfsd->config, JUNCTION_ROOT_FS);

	return t && !t->is_read_only && root &&
	       cluster_lease_valid(s->cfsd->cluster, root->id, root->epoch);
}

/* Until the next test puts the new generation into the label, all nodes can learn it. */
static void advanced(void *ctx, int status)
{
	struct tier_watch *w = ctx;

	if (!status)
		w->due_ms = uv_now(&w->service->cfsd->loop) + RETEST_MS;
}

/* A node that has just started lets one turn pass, in which a running original gets ahead. */
static void advance(struct tier_watch *w)
{
	struct cfsd *d = w->service->cfsd;
	const struct cmd_tier_advance cmd = { w->tier, nsec_now() };
	struct wire_writer bytes = { 0 };

	if (!keeps_label(w->service, config_tier_by_id(d->config, w->tier))) {
		w->advance_ms = 0;
		return;
	}
	if (uv_now(&d->loop) < w->advance_ms)
		return;
	if (w->advance_ms && !config_cmd_encode(&bytes, CMD_tier_advance, &cmd)) {
		const struct wire_blob command = wire_blob_of(&bytes);

		cluster_order(d->cluster, &command, advanced, w);
	}
	wire_writer_release(&bytes);
	w->advance_ms = uv_now(&d->loop) + TEST_MS;
}

/* ---- tests ---- */

static enum tier_task take_test(struct tier_watch *w, const struct config_tier *t)
{
	if (*w->problem)
		return TIER_VERIFY;
	if (!keeps_label(w->service, t) || w->labelled == t->generation)
		return TIER_FIND;
	w->labelled = t->generation;
	return TIER_RENEW;
}

static void tested(void *ctx, int status, const struct msg_tier_task_rep *result)
{
	struct tier_watch *w = ctx;

	w->is_testing = false;
	w->due_ms = uv_now(&w->service->cfsd->loop) + TEST_MS;
	if (!status)
		note(w->service, w->tier, result->problem);
	if (!status && result->has_more)
		w->advance_ms = uv_now(&w->service->cfsd->loop) + RARE_LABEL_MS;
	if (!status && !*result->problem)
		advance(w);
}

/* Requests cost money, so only the nodes that use the tiers test them. */
static void look(uv_timer_t *timer)
{
	struct tier_service *s = timer->data;
	const struct config *c = s->cfsd->config;

	for (size_t i = 0; i < c->nr_tiers; i++) {
		struct tier_watch *w = watch_of(s, c->tiers[i].id);

		if (!w || w->is_testing || uv_now(timer->loop) < w->due_ms ||
		    (!*w->problem && !config_node_uses_tiers(c, s->cfsd->id.id)))
			continue;
		w->is_testing = true;
		tier_task_start(s->client,
				&(struct tier_order){ take_test(w, &c->tiers[i]), &c->tiers[i],
						      s->cfsd->id.id, tested, w });
	}
}

void tier_service_configured(struct tier_service *s)
{
	if (!s->client || !s->cfsd->config)
		return;
	if (!s->cfsd->config->nr_tiers)
		uv_timer_stop(&s->timer);
	else if (!uv_is_active((uv_handle_t *)&s->timer))
		uv_timer_start(&s->timer, look, LOOK_MS, LOOK_MS);
}

/* ---- messages ---- */

static void on_problems(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct tier_service *s = ctx;
	struct wire_writer rows;

	(void)conn;
	(void)msg;
	wire_writer_init(&rows);
	for (const struct tier_watch *w = s->watches; w < s->watches + CONFIG_TIERS_MAX; w++) {
		if (!*w->problem)
			continue;
		wire_put_u32(&rows, &w->tier);
		wire_put_str(&rows, &(const char *){ w->problem });
	}
	rpc_reply(rq, rows.err, &(struct msg_tier_problems_rep){ wire_blob_of(&rows) });
	wire_writer_release(&rows);
}

static void answer(void *rq, int status, const struct msg_tier_task_rep *result)
{
	rpc_reply(rq, status, result);
}

static bool was_removed(const struct config *c, uint32_t tier)
{
	return c && tier && tier <= c->last_tier_id && !config_tier_by_id(c, tier);
}

static void on_task(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_tier_task_req *m = msg;
	struct tier_service *s = ctx;
	const uint64_t tester = (uint64_t)++s->nr_tasks << 32 | s->cfsd->id.id;
	const struct config *c = s->cfsd->config;
	const struct config_tier *current;
	struct config_tier t;
	struct tier_order order = { m->task, &t, tester, answer, rq };

	(void)conn;
	if (m->task >= NR_TIER_TASKS || config_tier_decode(&m->tier, &t) < 0) {
		rpc_reply(rq, -EINVAL, NULL);
		return;
	}
	/* The command may have waited long for the credentials. */
	current = c ? config_tier_by_id(c, t.id) : NULL;
	if (current)
		t.generation = MAX(t.generation, current->generation);
	snprintf(order.after.text, sizeof(order.after.text), "%s", m->after);
	if (m->task == TIER_PURGE && !was_removed(c, t.id))
		rpc_reply(rq, -EAGAIN, NULL);
	else
		tier_task_start(s->client, &order);
}

void tier_service_init(struct tier_service *s, struct cfsd *cfsd)
{
	*s = (struct tier_service){ cfsd };
	tiers_init(&s->tiers, post_failure, s);
	cfsd->tiers = &s->tiers.ops;
}

int tier_service_start(struct tier_service *s)
{
	const int r = s3_client_new(&s->cfsd->loop, &s->client);

	if (r < 0) {
		log_error("tier", "cannot start: %s", strerror(-r));
		return r;
	}
	uv_timer_init(&s->cfsd->loop, &s->timer);
	s->timer.data = s;
	rpc_handle(s->cfsd->rpc, MSG_tier_task, on_task, s);
	rpc_handle(s->cfsd->rpc, MSG_tier_problems, on_problems, s);
	tier_service_configured(s);
	return 0;
}

void tier_service_release(struct tier_service *s)
{
	rpc_handle(s->cfsd->rpc, MSG_tier_task, NULL, NULL);
	rpc_handle(s->cfsd->rpc, MSG_tier_problems, NULL, NULL);
	s3_client_free(TAKE_PTR(s->client));
	uv_close((uv_handle_t *)&s->timer, NULL);
}
