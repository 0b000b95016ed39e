/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/copy_rules.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cluster/config/config_node.h"
#include "common/input.h"
#include "migrate/declared/unit.h"
#include "migrate/deputy/restart.h"

#define BARRED UINT64_MAX

/* ---- whether ---- */

bool copy_is_ready(const struct config *c, const struct config_copy *copy)
{
	return copy->state == COPY_READY && config_copy_is_held(copy, copy->node) &&
	       node_is_up(c, copy->node);
}

/* A job that has done its work counts, such as one that prepares a directory. */
static bool is_available(const struct config *c, const struct config_job *job)
{
	for (uint32_t i = 0; job && job->wish == JOB_WISH_RUN && i < job->def->count; i++) {
		const struct config_copy *copy = &job->copies[i];

		if (copy->generation != job->generation)
			continue;
		if (copy->state == COPY_FINISHED ? !copy_is_restarted(job, copy) :
						   copy_is_ready(c, copy))
			return true;
	}
	return false;
}

struct text copy_awaited_job(const struct config *c, const struct config_job *job)
{
	struct text rest = input_of(job->def->after), word;
	char name[CONFIG_NAME_MAX];

	while (text_word(&rest, &word)) {
		snprintf(name, sizeof(name), "%.*s", (int)text_len(word), word.p);
		if (!is_available(c, config_job_by_name(c, job->owner, name)))
			return word;
	}
	return input_of("");
}

const struct config_fs *copy_unserved_fs(const struct config *c)
{
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (fs->copies && !node_is_up(c, fs->server))
			return fs;
	return NULL;
}

bool copy_is_restarted(const struct config_job *job, const struct config_copy *copy)
{
	const bool has_schedule = config_job_is_scheduled(job->def);

	if (copy->generation != job->generation)
		return false;
	/* Nothing runs twice by this, and another node may have what this one lacks. */
	if (has_schedule && copy->state == COPY_FAILED && copy->cause == COPY_CAUSE_NOT_STARTED)
		return true;
	if (copy->state == COPY_FAILED || copy->state == COPY_LOST)
		return job->def->restart != JOB_RESTART_NEVER;
	if (copy->state == COPY_FINISHED)
		return job->def->restart == JOB_RESTART_ALWAYS && !has_schedule;
	return copy->state == COPY_STOPPED && !has_schedule;
}

/* 0: the definition sets none. Most do not, and need not be parsed. */
static uint32_t chosen_delay_ms(const struct config_job *job)
{
	const char *key = unit_key_name(UNIT_RESTART_DELAY);
	_cleanup_unit_ struct unit u = { 0 };

	if (!job->def->unit.len ||
	    !memmem(job->def->unit.p, job->def->unit.len, key, strlen(key)) ||
	    !unit_parse_job(&u, job, NULL))
		return 0;
	return 1000 * (uint32_t)unit_number(&u, UNIT_RESTART_DELAY, 0);
}

uint32_t copy_delay_ms(const struct config_job *job, const struct config_copy *copy)
{
	const uint32_t usual_ms = restart_delay_ms(copy->failures);
	uint32_t chosen_ms;

	if (!copy_is_restarted(job, copy) || copy->state == COPY_LOST ||
	    copy->state == COPY_STOPPED)
		return 0;
	chosen_ms = chosen_delay_ms(job);
	if (!chosen_ms)
		return usual_ms;
	return job->owner ? MAX(chosen_ms, MIN(usual_ms, 1000 * SCHEDULE_USER_GAP_S)) : chosen_ms;
}

enum copy_need copy_need(const struct config *c, const struct config_job *job, uint32_t index,
			 struct wall_clock now)
{
	const struct config_copy *copy = &job->copies[index];

	if (!config_copy_is_wanted(job, index) || config_copy_is_held(copy, 0))
		return COPY_NEED_NOTHING;
	if (copy->generation == job->generation && !copy_is_restarted(job, copy)) {
		if (!config_job_is_scheduled(job->def))
			return COPY_NEED_NOTHING;
		if (schedule_now(job->def, now) < schedule_next(job, copy, now))
			return COPY_NEED_TIME;
	}
	/* The first one is the root, which has the logs. The job itself waits for the others. */
	if (c->nr_fs && !node_is_up(c, c->fs[0].server))
		return COPY_NEED_FILES;
	return text_len(copy_awaited_job(c, job)) ? COPY_NEED_JOB : COPY_NEED_NODE;
}

/* One that no node can take would hold up the others for ever. */
static bool is_renewed(const struct config *c, const struct config_job *job, uint32_t index)
{
	const struct config_copy *copy = &job->copies[index];

	if (copy->generation == job->generation &&
	    (copy->state == COPY_READY || copy->state == COPY_FINISHED))
		return true;
	return !config_copy_is_held(copy, 0) && !copy_best_node(c, job, index, 0);
}

bool copy_must_stop(const struct config *c, const struct config_job *job, uint32_t index)
{
	if (!config_copy_is_wanted(job, index))
		return true;
	if (job->copies[index].generation == job->generation)
		return false;
	for (uint32_t i = 0; i < index && job->copies[index].state == COPY_READY; i++)
		if (!is_renewed(c, job, i))
			return false;
	return true;
}

bool copy_has_stand_in(const struct config *c, const struct config_job *job, uint32_t node)
{
	for (const struct config_copy *copy = job->copies; copy < job->copies + job->def->count;
	     copy++)
		if (copy->node != node && copy_is_ready(c, copy) &&
		    config_node_by_id(c, copy->node)->use != NODE_DRAINED)
			return true;
	return false;
}

bool copy_may_restart(const struct config_job *job)
{
	return !config_job_is_scheduled(job->def) && job->def->restart != JOB_RESTART_NEVER;
}

bool copy_must_leave(const struct config *c, const struct config_job *job, uint32_t index,
		     const struct config_node *node)
{
	/* Of two jobs that have come to be apart, the younger one goes. */
	for (const struct config_job *older = c->jobs; older < job; older++)
		for (size_t i = 0; config_jobs_are_apart(job, older) && i < older->nr_copies; i++)
			if (config_copy_is_held(&older->copies[i], node->id))
				return true;
	for (uint32_t i = 0; config_jobs_are_apart(job, job) && i < index; i++)
		if (config_copy_is_held(&job->copies[i], node->id))
			return true;
	return node->use == NODE_DRAINED || !config_job_allows(job, node->id);
}

/* ---- where ---- */

int copy_placer_init(struct copy_placer *p, const struct config *c)
{
	*p = (struct copy_placer){ c, calloc(c->nr_nodes + 1, sizeof(*p->extra)),
				   calloc(c->nr_nodes + 1, sizeof(*p->costs)) };
	if (p->extra && p->costs)
		return 0;
	copy_placer_release(p);
	return -ENOMEM;
}

void copy_placer_release(struct copy_placer *p)
{
	free(p->extra);
	free(p->costs);
	*p = (struct copy_placer){ 0 };
}

static bool takes_job(const struct config *c, const struct config_node *n,
		      const struct config_job *job)
{
	return n->state == NODE_UP && n->use != NODE_DRAINED && !site_quorum_bars(c, n->id) &&
	       (n->use != NODE_WITNESS || job->def->nodes.n) && config_job_allows(job, n->id);
}

/* Lower is better, and no two nodes have the same. */
static uint64_t cost_of(const struct copy_placer *p, const struct config_job *job,
			const struct config_copy *copy, size_t at)
{
	const struct config_node *n = &p->config->nodes[at];
	const uint64_t load = n->nr_copies + p->extra[at];
	uint32_t position = 0;

	/* The cause of a failure may be the node, so all nodes are tried in turn. */
	if (copy->state == COPY_FAILED)
		return n->id - copy->node - 1;
	if (n->id == copy->node && copy->state != COPY_LOST)
		return 0;
	while (position < job->def->nodes.n && job->def->nodes.v[position] != n->id)
		position++;
	return (load + 1) << 32 | position << 16 | at;
}

static void raise_costs(struct copy_placer *p, const struct config_copy *copy, uint64_t penalty)
{
	for (size_t i = 0; i < COPY_HOLDERS_MAX; i++) {
		const struct config_node *n =
			copy->holders[i] ? config_node_by_id(p->config, copy->holders[i]) : NULL;
		uint64_t *cost = n ? &p->costs[n - p->config->nodes] : NULL;

		if (cost)
			*cost = *cost > BARRED - penalty ? BARRED : *cost + penalty;
	}
}

uint32_t copy_place(struct copy_placer *p, const struct config_job *job, uint32_t index,
		    uint32_t except)
{
	const struct config *c = p->config;
	size_t best = 0;

	for (size_t i = 0; i < c->nr_nodes; i++)
		p->costs[i] = c->nodes[i].id != except && takes_job(c, &c->nodes[i], job) ?
				      cost_of(p, job, &job->copies[index], i) :
				      BARRED;
	for (const struct config_job *other = c->jobs; other < c->jobs + c->nr_jobs; other++) {
		const bool is_rival = config_jobs_are_apart(job, other);

		/* Copies that may share a node still avoid each other. */
		for (uint32_t i = 0; (is_rival || other == job) && i < other->nr_copies; i++)
			if (other != job || i != index)
				raise_costs(p, &other->copies[i],
					    is_rival ? BARRED : UINT64_C(1) << 48);
	}
	for (size_t i = 1; i < c->nr_nodes; i++)
		best = p->costs[i] < p->costs[best] ? i : best;
	if (!c->nr_nodes || p->costs[best] == BARRED)
		return 0;
	p->extra[best]++;
	return c->nodes[best].id;
}

uint32_t copy_placer_rank(const struct copy_placer *p, const struct config_node *node)
{
	const uint64_t own = p->costs[node - p->config->nodes];
	uint32_t rank = 0;

	for (size_t i = 0; i < p->config->nr_nodes; i++)
		rank += p->costs[i] < own;
	return own == BARRED ? UINT32_MAX : rank;
}

uint32_t copy_best_node(const struct config *c, const struct config_job *job, uint32_t index,
			uint32_t except)
{
	struct copy_placer p;
	const uint32_t node = copy_placer_init(&p, c) ? 0 : copy_place(&p, job, index, except);

	copy_placer_release(&p);
	return node;
}
