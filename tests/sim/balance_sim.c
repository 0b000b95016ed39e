/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/balance_sim.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "migrate/balance/policy.h"

#define MIB (UINT64_C(1) << 20)
#define MEMORY (65536 * MIB)

enum { NODES_MAX = 48, JOBS_MAX = 96, FAULTS_S = 30, SETTLED_S = 400, END_S = 500 };

struct job {
	uint32_t node, allowed[2], returns;
	bool is_restricted;
	uint64_t bytes, visited;
	struct tree_history history;
};

struct node {
	struct cluster *cluster;
	struct node_load real; /* `runnable` counts its jobs */
	uint32_t incoming;
	uint64_t burst_ms; /* when other programs last ran */
	struct load_meter meter;
	struct job *moving;
	struct proposed_move move;
};

struct cluster {
	struct sim sim;
	struct world *world;
	struct node nodes[NODES_MAX];
	struct job jobs[JOBS_MAX];
	uint32_t nr_nodes, nr_jobs, nr_moves;
};

static uint32_t between(struct cluster *c, uint64_t low, uint64_t high)
{
	return (uint32_t)world_between(c->world, low, high);
}

static uint64_t now_ms(const struct cluster *c)
{
	return c->world->now / MS;
}

static double rate(const struct node *n, uint32_t jobs)
{
	return n->real.speed * MIN(1.0, n->real.millicpus / 1000.0 / jobs);
}

static void settle(struct cluster *c, struct job *j, struct node *n)
{
	j->history = tree_history_new(now_ms(c), j->visited != 0);
	j->node = n->real.id;
	j->visited |= UINT64_C(1) << j->node;
	n->real.runnable++;
	n->real.free_bytes -= j->bytes;
}

static void end_move(void *arg)
{
	struct node *from = arg;
	struct cluster *c = from->cluster;
	struct node *to = &c->nodes[from->move.target.id];
	struct job *j = from->moving;

	from->moving = NULL;
	to->incoming--;
	if (now_ms(c) < FAULTS_S * 1000ull && world_chance(c->world, 200000)) {
		tree_history_fail(&j->history, to->real.id, now_ms(c));
		return;
	}
	world_log(c->world, 0, "job %td: node %u (%u jobs) to node %u (%u)", j - c->jobs, j->node,
		  from->real.runnable, to->real.id, to->real.runnable);
	/* One return can be right: the moves of other jobs have changed the loads since. */
	if (j->visited >> to->real.id & 1 && j->returns++)
		sim_fail(&c->sim, "job %td returns again, to node %u", j - c->jobs, to->real.id);
	if (now_ms(c) > SETTLED_S * 1000ull)
		sim_fail(&c->sim, "job %td still moves", j - c->jobs);
	if (j->is_restricted && to->real.id != j->allowed[0] && to->real.id != j->allowed[1])
		sim_fail(&c->sim, "job %td moves to a node that it does not allow", j - c->jobs);
	load_meter_depart(&from->meter, from->move.remaining);
	from->real.runnable--;
	from->real.free_bytes += j->bytes;
	settle(c, j, to);
	c->nr_moves++;
}

static void reserve(void *arg)
{
	struct node *from = arg;
	struct cluster *c = from->cluster;
	struct node *to = &c->nodes[from->move.target.id];
	const uint64_t takes_ms = between(c, 100, 1500) + from->moving->bytes / 100000;

	if (!load_meter_admits(&to->meter, from->move.demand, from->move.target.highest)) {
		from->moving = NULL;
		return;
	}
	load_meter_reserve(&to->meter,
			   &(struct reservation){ 1, from->move.demand, now_ms(c) + takes_ms + 1 });
	to->incoming++;
	if (rate(to, to->real.runnable + to->incoming) <= rate(from, from->real.runnable))
		sim_fail(&c->sim, "node %u is flooded: a job of node %u gains nothing there",
			 to->real.id, from->real.id);
	world_after(c->world, 0, takes_ms * MS, end_move, from, NULL);
}

/* Other programs run for a second now and then, and the speed is measured up to 5 % wrong. */
static void sample(struct cluster *c, struct node *n)
{
	struct node_load seen = n->real;

	if (now_ms(c) - n->burst_ms > 5000 && world_chance(c->world, 50000)) {
		seen.runnable += between(c, 1, 20);
		n->burst_ms = now_ms(c);
	}
	seen.speed = seen.speed * between(c, 96, 104) / 100;
	load_meter_sample(&n->meter, &seen, now_ms(c));
}

static size_t ask_peers(struct cluster *c, const struct node *self, struct node_load *ret)
{
	const uint32_t first = between(c, 0, c->nr_nodes - 1);
	size_t nr = 0;

	for (uint32_t i = 0; i < c->nr_nodes && nr < POLICY_PEERS; i++) {
		const struct node *n = &c->nodes[(first + i) % c->nr_nodes];

		if (n != self && n->meter.latest.speed && !world_chance(c->world, 20000))
			ret[nr++] = load_meter_read(&n->meter);
	}
	return nr;
}

static void tick(void *arg)
{
	struct node *n = arg;
	struct cluster *c = n->cluster;
	struct candidate candidates[JOBS_MAX];
	struct node_load peers[POLICY_PEERS], self;
	size_t nr = 0;

	world_after(c->world, 0, POLICY_SAMPLE_MS * MS, tick, n, NULL);
	sample(c, n);
	for (size_t i = 0; i < c->nr_jobs; i++) {
		struct job *j = &c->jobs[i];

		if (j->node != n->real.id)
			continue;
		tree_history_sample(&j->history, 1, now_ms(c));
		candidates[nr++] = (struct candidate){
			i, &j->history, j->bytes, 0, j->is_restricted ? j->allowed : NULL, 2
		};
	}
	self = load_meter_read(&n->meter);
	if (n->moving || !nr ||
	    !policy_propose(&self, peers, ask_peers(c, n, peers), candidates, nr, now_ms(c),
			    &n->move))
		return;
	n->moving = &c->jobs[candidates[n->move.candidate].index];
	world_after(c->world, 0, between(c, 1, 900) * MS, reserve, n, NULL);
}

/* The jobs start on one node, or on all but one, which every other node then finds idle. */
static void set_up(struct cluster *c)
{
	const bool is_uniform = world_chance(c->world, 500000);
	uint32_t last_home;

	c->nr_nodes = between(c, 2, world_chance(c->world, 100000) ? NODES_MAX : 8);
	c->nr_jobs = between(c, 1, MIN(8 * c->nr_nodes, JOBS_MAX));
	last_home = world_chance(c->world, 500000) ? 0 : c->nr_nodes - 2;
	for (uint32_t i = 0; i < c->nr_nodes; i++) {
		c->nodes[i].cluster = c;
		c->nodes[i].real = (struct node_load){
			.id = i,
			.millicpus = is_uniform ? 1000 : 500 << between(c, 0, 4),
			.speed = is_uniform ? 1000 : 500 * between(c, 1, 3),
			.free_bytes = MEMORY,
			.total_bytes = MEMORY,
		};
		world_after(c->world, 0, between(c, 1, 999) * MS, tick, &c->nodes[i], NULL);
	}
	for (struct job *j = c->jobs; j < c->jobs + c->nr_jobs; j++) {
		j->bytes = between(c, 1, 200) * MIB;
		j->is_restricted = world_chance(c->world, 50000);
		j->allowed[0] = between(c, 0, c->nr_nodes - 1);
		j->allowed[1] = between(c, 0, c->nr_nodes - 1);
		settle(c, j, &c->nodes[between(c, 0, last_home)]);
	}
}

static void check_even(struct cluster *c)
{
	for (const struct job *j = c->jobs; j < c->jobs + c->nr_jobs; j++) {
		const struct node *here = &c->nodes[j->node];

		for (const struct node *n = c->nodes; n < c->nodes + c->nr_nodes; n++)
			if (!j->is_restricted &&
			    rate(n, n->real.runnable + 1) > 1.2 * rate(here, here->real.runnable))
				sim_fail(&c->sim,
					 "job %td stays on node %u, but would be faster on node %u",
					 j - c->jobs, j->node, n->real.id);
	}
}

bool balance_sim_run(const struct sim_conf *conf, struct sim_result *ret_result)
{
	struct cluster *c = calloc(1, sizeof(*c));
	bool ok;

	assert(c);
	c->world = &c->sim.world;
	world_init(c->world, conf->seed, conf->trace);
	set_up(c);
	world_run(c->world, MS * 1000 * END_S);
	check_even(c);
	ok = !c->sim.failed;
	*ret_result = (struct sim_result){ .virtual_us = c->world->now, .nr_calls = c->nr_moves };
	snprintf(ret_result->why, sizeof(ret_result->why), "%s", c->sim.why);
	world_release(c->world);
	free(c);
	return ok;
}
