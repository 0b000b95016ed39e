/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Takes the place of cfsd/shutdown_io.c. The checks use the nodes' true phases, not their views. */
#include "tests/sim/shutdown_sim.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "cfsd/core/shutdown.h"

#define SECOND (1000 * MS)

enum { NODES_MAX = 7, FILESYSTEMS = 2, RUN_S = 600 };

struct query {
	struct node *from, *to;
	bool is_pending;
	int status;
	enum shutdown_phase answer;
	enum shutdown_phase last_heard; /* for the checks; PHASE_UNKNOWN: no answer has arrived */
};

struct node {
	struct cluster *cluster;
	uint32_t id;
	enum shutdown_phase phase; /* never PHASE_UNKNOWN */
	uint64_t finished_at, gone_at;
	uint64_t silent_at; /* until then, the machine of a node that is gone refuses connections */
	bool is_lost; /* it died or gave up waiting, which no other node could foresee */
	enum shutdown_phase view[NODES_MAX + 1];
	struct query queries[NODES_MAX + 1];
};

struct cluster {
	struct sim sim;
	struct world *world;
	struct config *config;
	uint32_t nr_nodes;
	uint32_t loss_ppm; /* of the messages */
	bool has_deaths;
	uint64_t last_stopping_at; /* when a node last left PHASE_STOPPING */
	uint64_t nr_queries;
	struct node nodes[NODES_MAX + 1];
};

/* ---- the checks ---- */

/* Whether FS has a quorum and a replica. With LEAVER: once that node has left, as it may expect. */
static bool works(const struct cluster *c, const struct config_fs *fs, const struct node *leaver)
{
	size_t voters = 0, votes = 0, replicas = 0;

	for (uint32_t id = 1; id <= c->nr_nodes; id++) {
		const struct node *n = &c->nodes[id];
		bool is_voter = config_node_by_id(c->config, id)->voter;
		/* LEAVER may have counted on an answer that N gave just before it was lost. */
		bool was_lost_since = leaver && n->is_lost && n->gone_at >= leaver->finished_at;
		bool is_there = n != leaver && (n->phase != PHASE_GONE || was_lost_since);

		voters += is_voter;
		votes += is_voter && is_there;
		replicas += config_fs_in_sync(fs, id) && is_there;
	}
	return votes * 2 > voters && replicas;
}

/* How long N owes its vote and replicas to USER, whose mount is in use. */
static uint64_t owed_ms(const struct node *n, const struct node *user)
{
	switch (n->queries[user->id].last_heard) {
	case PHASE_STOPPING:
		return SHUTDOWN_STOPPING_MS;
	case PHASE_UNKNOWN:
		return SHUTDOWN_UNKNOWN_MS;
	default:
		return SHUTDOWN_RUNNING_MS;
	}
}

static void check_may_leave(const struct node *n, uint64_t waited_ms)
{
	struct cluster *c = n->cluster;
	bool is_needed = false;

	for (size_t i = 0; i < c->config->nr_fs; i++)
		is_needed |= works(c, &c->config->fs[i], NULL) && !works(c, &c->config->fs[i], n);
	for (uint32_t id = 1; is_needed && id <= c->nr_nodes; id++) {
		const struct node *user = &c->nodes[id];

		if (user->phase <= PHASE_STOPPING && waited_ms < owed_ms(n, user))
			sim_fail(&c->sim,
				 "node %u took the quorum or a replica from node %u after %" PRIu64
				 " of %" PRIu64 " ms",
				 n->id, id, waited_ms, owed_ms(n, user));
	}
}

static void check_may_wait(const struct node *n, uint64_t waited_ms)
{
	struct cluster *c = n->cluster;
	bool is_awaited = c->world->now < c->last_stopping_at + SECOND;

	for (uint32_t id = 1; id <= c->nr_nodes; id++)
		is_awaited |= c->nodes[id].phase == PHASE_STOPPING;
	if (waited_ms >= SHUTDOWN_STOPPING_MS)
		sim_fail(&c->sim, "node %u waits past its bound", n->id);
	/* After a fault, a node cannot tell a silent node from one that is still stopping. */
	if (waited_ms >= SHUTDOWN_UNKNOWN_MS && !is_awaited && !c->loss_ppm && !c->has_deaths)
		sim_fail(&c->sim, "node %u waits although no node is stopping", n->id);
}

/* ---- the network ---- */

static void on_reply(void *arg)
{
	struct query *q = arg;
	enum shutdown_phase *phase = &q->from->view[q->to->id];

	q->is_pending = false;
	if (!q->status)
		q->last_heard = q->answer;
	*phase = shutdown_phase_after(*phase, q->status, q->answer);
}

static uint64_t latency_us(struct cluster *c)
{
	bool is_slow = world_chance(c->world, c->loss_ppm);

	return world_between(c->world, 50, is_slow ? SHUTDOWN_REPLY_MS * MS / 2 : 5 * MS);
}

static void on_request(void *arg)
{
	struct query *q = arg;
	struct cluster *c = q->from->cluster;
	bool is_gone = q->to->phase == PHASE_GONE;

	q->answer = q->to->phase;
	q->status = is_gone ? -ECONNREFUSED : 0;
	if ((is_gone && c->world->now >= q->to->silent_at) || world_chance(c->world, c->loss_ppm))
		q->status = -ETIMEDOUT;
	world_after(c->world, q->from->id,
		    q->status == -ETIMEDOUT ? SHUTDOWN_REPLY_MS * MS : latency_us(c), on_reply, q,
		    NULL);
}

static void ask_nodes(struct node *n)
{
	struct cluster *c = n->cluster;

	for (uint32_t id = 1; id <= c->nr_nodes; id++) {
		if (id == n->id || n->queries[id].is_pending)
			continue;
		n->queries[id].is_pending = true;
		c->nr_queries++;
		world_after(c->world, n->id, latency_us(c), on_request, &n->queries[id], NULL);
	}
}

/* ---- the nodes ---- */

/* The cluster notices that a node is gone, if it still works. */
static void mark_down(void *arg)
{
	const struct node *n = arg;
	struct cluster *c = n->cluster;

	for (size_t i = 0; i < c->config->nr_fs; i++) {
		struct config_fs *fs = &c->config->fs[i];
		size_t kept = 0;

		if (!works(c, fs, NULL))
			continue;
		c->config->nodes[n->id - 1].state = NODE_DOWN;
		for (size_t k = 0; k < fs->nr_in_sync; k++)
			if (fs->in_sync[k] != n->id)
				fs->in_sync[kept++] = fs->in_sync[k];
		fs->nr_in_sync = kept;
	}
}

static void go(struct node *n, bool is_lost, uint64_t refuses_us)
{
	struct world *w = n->cluster->world;

	n->phase = PHASE_GONE;
	n->is_lost = is_lost;
	n->gone_at = w->now;
	n->silent_at = w->now + refuses_us;
	world_kill(w, n->id);
	world_after(w, 0, world_between(w, 10 * MS, 10 * SECOND), mark_down, n, NULL);
}

static void on_tick(void *arg)
{
	struct node *n = arg;
	struct cluster *c = n->cluster;
	struct shutdown_view view = { c->config, n->id, n->view, c->nr_nodes + 1,
				      (c->world->now - n->finished_at) / MS };
	const struct config_node *awaited;
	enum shutdown_verdict verdict = shutdown_decide(&view, &awaited);

	if (verdict == SHUTDOWN_WAIT) {
		check_may_wait(n, view.waited_ms);
		ask_nodes(n);
		world_after(c->world, n->id, SHUTDOWN_POLL_MS * MS, on_tick, n, NULL);
		return;
	}
	world_log(c->world, n->id, "leaves after %" PRIu64 " ms with verdict %d", view.waited_ms,
		  (int)verdict);
	check_may_leave(n, view.waited_ms);
	go(n, verdict == SHUTDOWN_TIMED_OUT, world_between(c->world, SECOND / 2, 5 * SECOND));
}

static void finish(void *arg)
{
	struct node *n = arg;
	struct cluster *c = n->cluster;

	world_log(c->world, n->id, "has unmounted");
	n->phase = PHASE_FINISHED;
	n->finished_at = c->last_stopping_at = c->world->now;
	on_tick(n);
}

/* Times of all magnitudes up to MAX_S, so that nodes act together as well as far apart. */
static uint64_t random_time_us(struct world *w, uint64_t max_s)
{
	return world_between(w, 0, max_s * SECOND >> world_between(w, 0, 10));
}

static void begin_to_stop(void *arg)
{
	struct node *n = arg;
	struct world *w = n->cluster->world;

	world_log(w, n->id, "begins to shut down");
	n->phase = PHASE_STOPPING;
	world_after(w, n->id, random_time_us(w, 300), finish, n, NULL);
}

static void die(void *arg)
{
	struct node *n = arg;
	struct world *w = n->cluster->world;
	bool loses_power = world_chance(w, 500000);

	world_log(w, n->id, loses_power ? "loses power" : "is killed");
	go(n, true, loses_power ? 0 : RUN_S * SECOND);
}

/* ---- a run ---- */

static void make_config(struct cluster *c)
{
	uint64_t nr_voters = world_between(c->world, 1, c->nr_nodes);

	c->config = config_new();
	assert(c->config && c->nr_nodes);
	for (uint32_t id = 1; id <= c->nr_nodes; id++) {
		struct config_node *n = config_add_node(c->config, id);

		assert(n);
		n->state = NODE_UP;
		n->voter = id <= nr_voters;
	}
	for (uint32_t id = 1; id <= FILESYSTEMS; id++) {
		struct config_fs *fs = config_add_fs(c->config, id);
		uint64_t first = world_between(c->world, 0, c->nr_nodes - 1);
		uint64_t nr = world_between(c->world, 1, c->nr_nodes < 3 ? c->nr_nodes : 3);

		assert(fs);
		for (uint64_t i = 0; i < nr; i++)
			fs->in_sync[fs->nr_in_sync++] = (uint32_t)((first + i) % c->nr_nodes + 1);
	}
}

static void start_node(struct cluster *c, uint32_t id, bool shuts_down)
{
	struct node *n = &c->nodes[id];

	*n = (struct node){ .cluster = c, .id = id, .phase = PHASE_RUNNING };
	for (uint32_t other = 1; other <= c->nr_nodes; other++) {
		n->view[other] = PHASE_UNKNOWN;
		n->queries[other] = (struct query){ .from = n,
						    .to = &c->nodes[other],
						    .last_heard = PHASE_UNKNOWN };
	}
	world_start(c->world, id);
	if (shuts_down)
		world_after(c->world, id, random_time_us(c->world, 60), begin_to_stop, n, NULL);
	if (c->has_deaths && world_chance(c->world, 250000))
		world_after(c->world, id, random_time_us(c->world, 120), die, n, NULL);
}

bool shutdown_sim_run(const struct sim_conf *conf, struct sim_result *ret_result)
{
	struct cluster *c = calloc(1, sizeof(*c));
	bool all_shut_down, ok;

	assert(c);
	c->world = &c->sim.world;
	world_init(c->world, conf->seed, conf->trace);
	c->nr_nodes = (uint32_t)world_between(c->world, 1, NODES_MAX);
	if (world_chance(c->world, 500000))
		c->loss_ppm = (uint32_t)world_between(c->world, 1, 900000);
	c->has_deaths = world_chance(c->world, 500000);
	all_shut_down = world_chance(c->world, 500000);
	make_config(c);
	for (uint32_t id = 1; id <= c->nr_nodes; id++)
		start_node(c, id, all_shut_down || world_chance(c->world, 500000));
	world_run(c->world, RUN_S * SECOND);

	ok = !c->sim.failed;
	*ret_result = (struct sim_result){ .virtual_us = c->world->now, .nr_calls = c->nr_queries };
	snprintf(ret_result->why, sizeof(ret_result->why), "%s", c->sim.why);
	world_release(c->world);
	config_unref(c->config);
	free(c);
	return ok;
}
