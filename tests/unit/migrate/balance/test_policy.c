/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The single rules of the balancing policy. tests/sim/balance_sim.c tests them together. */
#include <criterion/criterion.h>

#include "migrate/balance/policy.h"

#define GIB (UINT64_C(1) << 30)

static struct node_load node(uint32_t id, uint32_t threads)
{
	return (struct node_load){ id, 1000, 100, threads, threads, threads, 50 * GIB, 100 * GIB };
}

static struct tree_history history(uint32_t threads, bool has_moved)
{
	struct tree_history h = tree_history_new(1000, has_moved);

	for (uint64_t ms = 1000; ms <= 4000; ms += 1000)
		tree_history_sample(&h, threads, ms);
	return h;
}

/* The target, or 0. */
static uint32_t decide(struct node_load self, struct node_load peer, struct tree_history h,
		       uint64_t bytes, uint64_t now_s)
{
	const struct node_load peers[] = { peer, node(9, 50) };
	struct proposed_move m;

	return policy_propose(&self, peers, 2, &(struct candidate){ .history = &h, .bytes = bytes },
			      1, now_s * 1000, &m) ?
		       m.target.id :
		       0;
}

Test(policy, a_move_must_gain)
{
	cr_assert_eq(decide(node(1, 5), node(2, 3), history(1, false), 0, 10), 2);
	cr_assert_eq(decide(node(1, 5), node(2, 4), history(1, false), 0, 10), 0);
	cr_assert_eq(decide(node(1, 5), node(2, 0), history(5, false), 0, 10), 0);
	cr_assert_eq(decide(node(1, 5), node(2, 0), history(0, false), 0, 10), 0);
}

Test(policy, only_a_clearly_faster_processor_attracts)
{
	struct node_load peer = node(2, 0);

	peer.speed = 115;
	cr_assert_eq(decide(node(1, 1), peer, history(1, false), 0, 100), 0);
	peer.speed = 150;
	cr_assert_eq(decide(node(1, 1), peer, history(1, false), 0, 100), 2);
}

Test(policy, a_large_or_newly_arrived_tree_waits)
{
	cr_assert_eq(decide(node(1, 2), node(2, 0), history(1, false), 10 * GIB, 100), 0);
	cr_assert_eq(decide(node(1, 2), node(2, 0), history(1, false), 10 * GIB, 120), 2);
	cr_assert_eq(decide(node(1, 2), node(2, 0), history(1, true), 0, 30), 0);
	cr_assert_eq(decide(node(1, 2), node(2, 0), history(1, true), 0, 31), 2);
}

/* Whether a job of three busy children moves whole, from a node with THREADS to an idle one. */
static bool moves_whole(uint32_t threads)
{
	const struct node_load self = node(1, threads), peer = node(2, 0);
	const struct tree_history job = history(3, false), child = history(1, false);
	const struct candidate both[] = { { .history = &job }, { .history = &child, .rank = 1 } };
	struct proposed_move m;

	cr_assert(policy_propose(&self, &peer, 1, both, 2, 10000, &m));
	return m.candidate == 0;
}

Test(policy, a_job_moves_whole_unless_that_only_swaps_the_loads)
{
	cr_assert(moves_whole(6));
	cr_assert(moves_whole(5));
	cr_assert_not(moves_whole(4));
	cr_assert_not(moves_whole(3));
}

Test(policy, memory_forbids_and_forces_moves)
{
	struct node_load self = node(1, 0);

	cr_assert_eq(decide(node(1, 9), node(2, 0), history(1, false), 41 * GIB, 9999), 0);
	self.free_bytes = 4 * GIB;
	cr_assert_eq(decide(self, node(2, 7), history(0, false), 20 * GIB, 10), 2);
	cr_assert_eq(decide(self, node(2, 7), history(0, false), GIB / 2, 10), 0);
}

Test(policy, a_failure_delays_the_tree_and_changes_the_target)
{
	struct tree_history h = history(1, false);

	tree_history_fail(&h, 2, 10000);
	cr_assert_eq(decide(node(1, 99), node(2, 0), h, 0, 14), 0);
	cr_assert_eq(decide(node(1, 99), node(2, 0), h, 0, 15), 9);
	cr_assert_eq(decide(node(1, 5), node(2, 0), h, 0, 15), 2);
	tree_history_fail(&h, 2, 20000);
	cr_assert_eq(decide(node(1, 5), node(2, 0), h, 0, 29), 0);
}

Test(policy, a_target_admits_one_of_two_sources_that_saw_it_idle)
{
	static struct load_meter m;
	const struct node_load idle = node(1, 0);
	const struct reservation r = { 7, { 1, 0 }, 3000 };

	load_meter_sample(&m, &idle, 1000);
	cr_assert(load_meter_admits(&m, r.demand, 0) && load_meter_reserve(&m, &r));
	load_meter_sample(&m, &idle, 2000);
	cr_assert_not(load_meter_admits(&m, r.demand, 0));
	load_meter_sample(&m, &idle, 3000);
	cr_assert(load_meter_admits(&m, r.demand, 0));
}

Test(policy, best)
{
	struct node_load nodes[] = { node(1, 1), node(2, 1), node(3, 2) };

	cr_assert_eq(policy_best(nodes, 3, 2, (struct demand){ 1, 0 })->id, 2);
	nodes[1].jobs = 1;
	cr_assert_eq(policy_best(nodes, 3, 2, (struct demand){ 1, 0 })->id, 1);
	nodes[2].millicpus = 8000;
	cr_assert_eq(policy_best(nodes, 3, 2, (struct demand){ 1, 0 })->id, 3);
	nodes[2].free_bytes = GIB;
	cr_assert_eq(policy_best(nodes, 3, 1, (struct demand){ 1, 0 })->id, 1);
	cr_assert_null(policy_best(nodes, 3, 1, (struct demand){ 1, 51 * GIB }));
}
