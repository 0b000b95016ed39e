/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A seeded simulation of one term: both nodes' fences and the configuration's commands, over a
 * network that delays, duplicates and loses messages, with nodes that stall and clocks that drift.
 */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>

#include "cluster/config/config_pair.h"
#include "migrate/pair/fencing.h"
#include "tests/lib/configs.h"
#include "tests/lib/service_config.h"

enum { CLUSTER, PRIMARY, STANDBY, PARTIES };
enum { TERM = 77, STEP_MS = 50, FAULTS_MS = 12000, END_MS = 24000, SEEDS = 1000, FLYING_MAX = 512 };
enum kind { EPOCH, ANSWER, BEGIN, DECIDE, DECIDED, END };

struct message {
	enum kind kind;
	int from, to;
	int64_t value;
	uint64_t due;
};

struct world {
	unsigned seed;
	uint64_t now;
	struct config *config;
	struct fence fence[PARTIES];
	uint64_t stalled_until[PARTIES];
	uint64_t cut_until[PARTIES]; /* the link between the other two */
	struct message flying[FLYING_MAX];
	size_t nr_flying;
};

static unsigned pick(struct world *w, unsigned n)
{
	return (unsigned)rand_r(&w->seed) % n;
}

static uint64_t clock_of(const struct world *w, int party)
{
	return party == STANDBY ? w->now + w->now / 20 : w->now;
}

static void post(struct world *w, enum kind kind, int from, int to, int64_t value)
{
	const bool is_slow = w->now < FAULTS_MS && !pick(w, 8);

	if (w->now >= w->cut_until[PARTIES - from - to] && w->nr_flying < FLYING_MAX)
		w->flying[w->nr_flying++] = (struct message){
			kind, from, to, value, w->now + pick(w, is_slow ? 4000 : 60)
		};
}

static int begin(struct config *c)
{
	return apply_command(c, CMD_pair_begin,
			     &(struct cmd_pair_begin){ TERM, PRIMARY, STANDBY, 0 });
}

static int decide(struct config *c, int winner)
{
	return apply_command(c, CMD_pair_decide,
			     &(struct cmd_pair_decide){ TERM, (uint32_t)winner });
}

static void deliver(struct world *w, const struct message *m)
{
	struct fence *f = &w->fence[m->to];

	if (m->kind == EPOCH && fence_standby_heard(f, clock_of(w, STANDBY))) {
		fence_arm(f);
		post(w, ANSWER, STANDBY, PRIMARY, m->value);
	} else if (m->kind == ANSWER) {
		fence_primary_answered(f, (uint64_t)m->value);
	} else if (m->kind == BEGIN) {
		begin(w->config);
	} else if (m->kind == DECIDE) {
		const int status = decide(w->config, m->from);

		post(w, DECIDED, CLUSTER, m->from, pick(w, 4) ? status : -ETIMEDOUT);
	} else if (m->kind == DECIDED) {
		fence_decided(f, (int)m->value);
	} else if (m->kind == END) {
		apply_command(w->config, CMD_pair_end, &(struct cmd_pair_end){ TERM });
	}
}

static void act(struct world *w, int node)
{
	struct fence *f = &w->fence[node];

	if (node == STANDBY)
		fence_standby_tick(f, clock_of(w, node));
	else if (fence_primary_is_overdue(f, w->now))
		fence_primary_leave(f);
	if (w->now % PAIR_HEARTBEAT_MS)
		return;
	if (node == PRIMARY && f->state < FENCE_WON)
		post(w, EPOCH, PRIMARY, STANDBY, (int64_t)w->now);
	if (f->state == FENCE_DECIDING || f->state == FENCE_WON)
		post(w, f->state == FENCE_WON ? END : DECIDE, node, CLUSTER, 0);
	if (!pick(w, 4))
		post(w, BEGIN, node, CLUSTER, 0); /* a late duplicate */
}

static void step(struct world *w)
{
	if (w->now < FAULTS_MS && !pick(w, 30)) {
		uint64_t *until = pick(w, 3) ? w->cut_until : w->stalled_until;
		const unsigned party = pick(w, PARTIES);

		until[party] = w->now + pick(w, 5000);
	}
	for (size_t i = w->nr_flying; i--;) {
		const struct message m = w->flying[i];

		if (m.due > w->now || w->now < w->stalled_until[m.to])
			continue;
		w->flying[i] = w->flying[--w->nr_flying];
		deliver(w, &m);
	}
	for (int node = PRIMARY; node <= STANDBY; node++)
		if (w->now >= w->stalled_until[node])
			act(w, node);
}

/* The bits of the nodes that run the job: at the end, or as soon as both do. */
static int simulate(unsigned seed, uint64_t extra_lease_ms)
{
	_cleanup_config_ struct config *c = cluster_of(3);
	struct world w = { .seed = seed, .config = c };
	int running = 0;

	begin(c);
	fence_arm(&w.fence[PRIMARY]);
	for (; w.now < END_MS && running != (PRIMARY | STANDBY); w.now += STEP_MS) {
		step(&w);
		running = w.fence[STANDBY].state == FENCE_WON ? STANDBY : 0;
		if (w.now - extra_lease_ms < fence_primary_lease(&w.fence[PRIMARY]))
			running |= PRIMARY;
	}
	return running;
}

Test(fencing, exactly_one_node_keeps_the_job)
{
	unsigned nr_takeovers = 0;

	for (unsigned seed = 1; seed <= SEEDS; seed++) {
		const int running = simulate(seed, 0);

		cr_assert(running == PRIMARY || running == STANDBY, "seed %u: %d", seed, running);
		nr_takeovers += running == STANDBY;
	}
	cr_assert(nr_takeovers > SEEDS / 20 && nr_takeovers < SEEDS - SEEDS / 20);
}

Test(fencing, the_simulation_finds_a_lease_that_is_too_long)
{
	unsigned seed = 1;

	while (seed <= SEEDS && simulate(seed, 1000) != (PRIMARY | STANDBY))
		seed++;
	cr_assert_leq(seed, SEEDS);
}

Test(fencing, a_decision_is_stored)
{
	_cleanup_config_ struct config *c = cluster_of(3);
	_cleanup_config_ const struct config *copy = NULL;
	_cleanup_free_ void *bytes = NULL;
	size_t len;

	cr_assert(!begin(c) && !decide(c, STANDBY));
	cr_assert(!config_encode(c, &bytes, &len) && !config_decode(bytes, len, &copy));
	cr_assert(copy->nr_pairs == 1 && copy->pairs->term == TERM &&
		  copy->pairs->winner == STANDBY);
	c->level = CONFIG_PAIR_LEVEL - 1;
	cr_assert_eq(begin(c), -EOPNOTSUPP);
}
