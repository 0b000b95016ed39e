/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/core/shutdown.h"

#include <errno.h>

#include "cluster/config/tree_shape.h"

enum shutdown_phase shutdown_phase_after(enum shutdown_phase before, int status, unsigned answer)
{
	switch (status) {
	case 0:
		return answer <= PHASE_FINISHED ? (enum shutdown_phase)answer : PHASE_UNKNOWN;
	case -ENOSYS: /* an older version cannot tell */
		return PHASE_RUNNING;
	case -ETIMEDOUT: /* a node that stops its programs may only be busy */
		return before == PHASE_STOPPING || before == PHASE_SILENT ? PHASE_SILENT :
									    PHASE_UNKNOWN;
	default:
		return PHASE_GONE;
	}
}

static enum shutdown_phase phase_of(const struct shutdown_view *v, const struct config_node *n)
{
	if (n && n->id == v->self)
		return PHASE_FINISHED;
	if (!n || n->id >= v->nr_phases)
		return PHASE_GONE;
	if (v->phases[n->id] == PHASE_UNKNOWN && n->state != NODE_UP)
		return PHASE_GONE;
	if (v->phases[n->id] == PHASE_SILENT)
		return n->state == NODE_DOWN ? PHASE_GONE : PHASE_STOPPING;
	return v->phases[n->id];
}

struct votes {
	size_t all, running, present;
};

static struct votes count_votes(const struct shutdown_view *v)
{
	struct votes votes = { 0 };

	for (size_t i = 0; i < v->config->nr_nodes; i++) {
		const struct config_node *n = &v->config->nodes[i];

		if (!n->voter)
			continue;
		votes.all++;
		votes.running += phase_of(v, n) == PHASE_RUNNING;
		votes.present += phase_of(v, n) != PHASE_GONE;
	}
	return votes;
}

static bool has_running_replica(const struct shutdown_view *v, const struct config_fs *fs)
{
	for (size_t i = 0; i < fs->nr_in_sync; i++)
		if (phase_of(v, config_node_by_id(v->config, fs->in_sync[i])) == PHASE_RUNNING)
			return true;
	return false;
}

static bool is_replica_needed(const struct shutdown_view *v)
{
	for (size_t i = 0; i < v->config->nr_fs; i++)
		if (config_fs_in_sync(&v->config->fs[i], v->self) &&
		    !has_running_replica(v, &v->config->fs[i]))
			return true;
	return false;
}

static uint64_t wait_limit_ms(enum shutdown_phase phase)
{
	switch (phase) {
	case PHASE_RUNNING:
		return SHUTDOWN_RUNNING_MS;
	case PHASE_UNKNOWN:
		return SHUTDOWN_UNKNOWN_MS;
	case PHASE_STOPPING:
		return SHUTDOWN_STOPPING_MS;
	default:
		return 0;
	}
}

enum shutdown_verdict shutdown_decide(const struct shutdown_view *v,
				      const struct config_node **ret_node)
{
	const struct config_node *self = config_node_by_id(v->config, v->self);
	struct votes votes = count_votes(v);
	uint64_t limit_ms = 0;

	*ret_node = NULL;
	if (!self || (!(self->voter && votes.running * 2 <= votes.all) && !is_replica_needed(v)))
		return SHUTDOWN_NOT_NEEDED;
	if (votes.present * 2 <= votes.all)
		return SHUTDOWN_NO_QUORUM;
	for (size_t i = 0; i < v->config->nr_nodes; i++) {
		uint64_t ms = wait_limit_ms(phase_of(v, &v->config->nodes[i]));

		if (ms > limit_ms) {
			limit_ms = ms;
			*ret_node = &v->config->nodes[i];
		}
	}
	if (!*ret_node)
		return SHUTDOWN_ALL_FINISHED;
	return v->waited_ms < limit_ms ? SHUTDOWN_WAIT : SHUTDOWN_TIMED_OUT;
}

/* Does it depend on N whether this node is needed? */
static bool is_partner(const struct shutdown_view *v, const struct config_node *n)
{
	for (size_t i = 0; i < v->config->nr_fs; i++)
		if (config_fs_in_sync(&v->config->fs[i], v->self) &&
		    config_fs_in_sync(&v->config->fs[i], n->id))
			return true;
	return n->voter;
}

void shutdown_choose(const struct shutdown_view *v, size_t nr_pending, size_t *cursor,
		     void (*ask)(void *ctx, const struct config_node *n), void *ctx)
{
	const struct config *c = v->config;

	for (size_t i = *cursor, end = i + c->nr_nodes; i < end; i++) {
		const struct config_node *n = &c->nodes[i % c->nr_nodes];

		if (n->id == v->self || n->id >= v->nr_phases || n->state == NODE_NEVERUP)
			continue;
		if (!config_is_large(c) || is_partner(v, n)) {
			ask(ctx, n);
		} else if (v->waited_ms >= SHUTDOWN_CLIENTS_AFTER_MS &&
			   nr_pending < SHUTDOWN_CLIENTS_AT_ONCE && wait_limit_ms(phase_of(v, n))) {
			nr_pending++;
			*cursor = (i + 1) % c->nr_nodes;
			ask(ctx, n);
		}
	}
}
