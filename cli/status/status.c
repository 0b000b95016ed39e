/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/status/status.h"

#include <errno.h>
#include <string.h>

#include "cli/lib/ask.h"
#include "cli/lib/drift.h"
#include "cli/lib/lookup.h"
#include "cli/lib/reach.h"
#include "cli/status/disks.h"
#include "cli/status/latencies.h"
#include "cli/status/tiers.h"
#include "cli/status/transports.h"
#include "cluster/config/tree_shape.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"

enum { CONFIG_MS = 4000, USAGES_MS = 1000, HANDOVER_MS = 3000, HANDOVER_PAUSE_MS = 150 };

/* Why a question to the node's file service would be in vain; 0: it is worth asking. */
static int known_obstacle(const struct status *s, uint32_t self, size_t node)
{
	const struct config *c = s->config;
	const struct health_map *m = &s->health.map;

	if (s->versions.nodes[node].err)
		return -ETIMEDOUT;
	if (s->versions.nodes[node].level == LEVEL_FIRST)
		return -ENOSYS;
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].server == c->nodes[node].id && s->health.serving[i] == SERVING_UNKNOWN)
			return -ETIMEDOUT;
	for (size_t from = 0; from < m->nr_sources; from++)
		for (size_t to = 0; to < m->nr_targets && m->ids[from] == self; to++)
			if (m->ids[to] == c->nodes[node].id &&
			    port_state_is_closed(m->states[from][to][PORT_FILES]))
				return -ETIMEDOUT;
	return 0;
}

/* In a large cluster, only the nodes with replicas are asked. */
static int ask_disks(const struct cli_node *n, struct status *s, int *node_errs)
{
	const struct config *c = s->config;
	_cleanup_free_ bool *has_replica = calloc(c->nr_nodes, sizeof(*has_replica));

	if (!has_replica)
		return -ENOMEM;
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		for (size_t k = 0; k < fs->nr_members; k++) {
			const struct config_node *member = config_node_by_id(c, fs->members[k]);

			if (member)
				has_replica[member - c->nodes] = true;
		}
	}
	for (size_t i = 0; s->is_summarized && i < c->nr_nodes; i++)
		if (!has_replica[i])
			node_errs[i] = -ENODATA;
	s->disks = disks_ask(n, c, node_errs);
	for (size_t i = 0; i < s->health.nr_risks; i++) {
		struct health_risk *risk = &s->health.risks[i];

		if (risk->fs && risk->remedy == REMEDY_WAIT &&
		    disks_find_failed(s->disks, node_name_of(c, risk->other),
				      config_fs_by_id(c, risk->fs)->name))
			risk->remedy = REMEDY_DISK;
	}
	return s->disks ? 0 : -ENOMEM;
}

static int ask_storage(const struct cli_node *n, struct status *s)
{
	const struct config *c = s->config;
	_cleanup_free_ int *node_errs = calloc(c->nr_nodes, sizeof(*node_errs));

	s->integrity = calloc(c->nr_fs + 1, sizeof(*s->integrity));
	if (!node_errs || !s->integrity)
		return -ENOMEM;
	for (size_t i = 0; i < c->nr_nodes; i++)
		node_errs[i] = known_obstacle(s, n->id.id, i);
	s->tier_problems = tiers_ask_problems(n, c, node_errs);
	if (data_reports_ask(n, c, node_errs, &s->data) < 0)
		return -ENOMEM;
	for (size_t i = 0; i < c->nr_fs; i++) {
		s->integrity[i].fs = c->fs[i].copies ? c->fs[i].id : 0;
		s->integrity[i].missing = s->data.v[i].account.missing;
	}
	return integrity_ask(n, c, node_errs, s->integrity, c->nr_fs) ?: ask_disks(n, s, node_errs);
}

/* *RET_REP is to be freed. */
static int ask_leader(const struct cli_node *n, const struct status *s, unsigned port_offset,
		      enum msg_type type, const void *req, uint32_t timeout_ms, void **ret_rep)
{
	const struct config_node *leader = config_node_by_id(s->config, s->leader);

	if (!s->quorum || !leader)
		return -EHOSTUNREACH;
	return cli_ask_node(n, leader, port_offset, type, req, timeout_ms, ret_rep);
}

/* The nodes that the summary lacks are asked directly, so a failure only costs time. */
static void ask_summary(const struct cli_node *n, struct status *s)
{
	const struct msg_proc_summary_req req = { .with_rows = true, .is_forced = true };
	_cleanup_free_ void *rep = NULL;

	if (ask_leader(n, s, PORT_FILES, MSG_proc_summary, &req, SUMMARY_TIMEOUT_MS, &rep) == 0)
		summary_decode(rep, &s->summary);
}

static int summarize_jobs(struct status *s)
{
	const struct config *c = s->config;
	const struct wall_clock now = wall_clock_now();

	s->jobs = calloc(c->nr_jobs + 1, sizeof(*s->jobs));
	if (!s->jobs)
		return -ENOMEM;
	for (size_t i = 0; i < c->nr_jobs; i++)
		s->jobs[i] = job_summary(c, &c->jobs[i], now);
	return 0;
}

static int ask_nodes(const struct cli_node *n, enum status_scope scope, struct status *s)
{
	int r;

	s->is_summarized = scope != STATUS_ALL && config_is_large(s->config);
	if (s->is_summarized)
		ask_summary(n, s);
	s->shared = scope == STATUS_SUMMARY ? drift_ask_few(n, s->config, &s->summary) :
					      drift_ask(n, s->config);
	r = s->quorum ? 0 : cli_reach(n, s->config, &s->answers);
	if (!r)
		r = health_ask(n, s->config, s->answers, &s->health);
	if (!r)
		r = versions_ask(n, s->config, s->answers, s->is_summarized ? &s->summary : NULL,
				 &s->versions);
	if (!r)
		s->has_version_mismatch = versions_differ(&s->versions);
	if (!r)
		r = upgrade_rest_ask(n, &s->versions, &s->upgrade);
	if (!r && s->quorum)
		r = ask_storage(n, s) ?: summarize_jobs(s);
	return r;
}

static int fill(const char *verb, const struct cli_node *n, enum status_scope scope,
		struct status *s)
{
	int r = cli_ask_config(n, CONFIG_MS, &s->config, &s->leader);
	struct cli_node pooled = *n;

	if (r < 0) {
		cli_explain(verb, n, r);
		return r;
	}
	s->quorum = r;
	r = cli_pool_new(n, s->config, &pooled.pool);
	if (!r) {
		r = ask_nodes(&pooled, scope, s);
		cli_pool_free(pooled.pool);
	}
	if (r < 0)
		print_error("cfs %s: the nodes cannot be asked: %s\n", verb, strerror(-r));
	return r;
}

static struct status *ask_once(const char *verb, const struct cli_node *n, enum status_scope scope)
{
	_cleanup_status_ struct status *s = calloc(1, sizeof(*s));

	if (!s) {
		print_error("cfs %s: out of memory\n", verb);
		return NULL;
	}
	if (fill(verb, n, scope, s) < 0)
		return NULL;
	status_judge(s);
	return TAKE_PTR(s);
}

/* Did a primary refuse a question because it has another epoch, or is about to serve? */
static bool has_met_handover(const struct status *s)
{
	bool was_refused = false;
	const json_t *problem;
	size_t i;

	json_array_foreach(s->problems, i, problem)
		if (!field_is(problem, "kind", "no_answer") &&
		    !field_is(problem, "kind", "not_served"))
			return false;
	for (i = 0; s->verdict != STATUS_HEALTHY && i < s->data.nr; i++) {
		const int err = s->integrity[i].err ?: s->data.v[i].err;

		was_refused |= err == -EREMCHG || err == -EAGAIN ||
			       (!err && !status_fs_is_served(s, i));
	}
	return was_refused;
}

/* The leader hands data volumes over whenever it evens them out, and that is no problem. */
struct status *status_ask(const char *verb, const struct cli_node *n, enum status_scope scope)
{
	struct status *s = ask_once(verb, n, scope);
	const uint64_t until_ms = monotonic_ms() + HANDOVER_MS;

	while (s && has_met_handover(s) && monotonic_ms() < until_ms) {
		status_free_p(&s);
		uv_sleep(HANDOVER_PAUSE_MS);
		s = ask_once(verb, n, scope);
	}
	if (s)
		status_ask_since(s, n);
	return s;
}

void status_ask_usages(struct status *s, const struct cli_node *n)
{
	_cleanup_free_ void *rep = NULL;

	if (ask_leader(n, s, PORT_CLUSTER, MSG_usage_get, &(struct msg_usage_get_req){}, USAGES_MS,
		       &rep) == 0)
		usages_unpack(&((struct msg_usage_get_rep *)rep)->rows, &s->usages);
}

void status_ask_transports(struct status *s, const struct cli_node *n)
{
	s->transports = transports_ask(n, s->config, &s->health.map, s->is_summarized);
}

void status_ask_latencies(struct status *s, const struct cli_node *n)
{
	s->latencies = s->quorum ? latencies_ask(n, s->config, &s->health.map) : NULL;
}

void status_hide_private(struct status *s)
{
	drift_hide_private(s->shared);
	for (size_t i = 0; s->jobs && i < s->config->nr_jobs; i++)
		s->jobs[i].why[0] = '\0';
	for (size_t i = 0; s->integrity && i < s->config->nr_fs; i++)
		s->integrity[i].conflicts.paths[0] = '\0';
}

void status_free_p(struct status **slot)
{
	struct status *s = *slot;

	if (!s)
		return;
	health_release(&s->health);
	versions_release(&s->versions);
	upgrade_rest_release(&s->upgrade);
	summary_release(&s->summary);
	config_unref(s->config);
	free(s->answers);
	free(s->integrity);
	free(s->jobs);
	free(s->latencies);
	free(s->usages.v);
	json_decref(s->shared);
	json_decref(s->disks);
	json_decref(s->transports);
	json_decref(s->tier_problems);
	data_reports_release(&s->data);
	json_decref(s->problems);
	json_decref(s->warnings);
	free(s);
}
