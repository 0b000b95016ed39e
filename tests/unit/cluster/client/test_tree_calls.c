/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>

#include "tests/lib/tree_world.h"

enum { READER = 4999, SECTIONS = 20, TIMEOUT_MS = 500, PID = 77, FAILING = 1234 };

static struct tree_calls *calls;
static struct result {
	unsigned nr;
	int status;
	uint32_t node, pid;
} results[WORLD_NODES + 1];

static void serve(uint32_t node, enum msg_type type, const void *msg, rpc_done reply, void *ctx)
{
	const struct msg_proc_where_req *req = msg;

	if (type == MSG_proc_where)
		reply(ctx, node == FAILING ? -ESRCH : 0,
		      &(struct msg_proc_where_rep){ node, req->cpid });
}

static void set_up(void)
{
	tree_world_init();
	world.serve = serve;
	calls = tree_calls_new(&world.nodes[READER].host);
}

TestSuite(tree_calls, .init = set_up);

static void note(void *ctx, int status, const void *msg)
{
	const struct msg_proc_where_rep *rep = msg;
	struct result *r = ctx;

	*r = (struct result){ r->nr + 1, status, status ? 0 : rep->node, status ? 0 : rep->pid };
}

static void call_all(void)
{
	static const struct msg_proc_where_req req = { PID };

	for (uint32_t id = 1; id <= world.config->nr_nodes; id++) {
		results[id].nr = 0;
		tree_call(calls, id, MSG_proc_where, &req, TIMEOUT_MS, note, &results[id]);
	}
}

/* Each call has ended once, and each live node has given its own answer. */
static void expect_complete(void)
{
	for (uint32_t id = 1; id <= world.config->nr_nodes; id++) {
		const struct result *r = &results[id];
		const bool is_dead = world.nodes[id].is_silent || world.nodes[id].refusal;
		const bool is_right = id == FAILING ? r->status == -ESRCH :
						      r->node == id && r->pid == PID;

		if (r->nr != 1 || !(is_right || (is_dead && r->status)))
			cr_assert_fail("node %u: %u results, status %d", id, r->nr, r->status);
	}
}

Test(tree_calls, reaches_each_node_once_over_few_connections)
{
	call_all();
	tree_world_run(20);
	expect_complete();
	cr_expect_eq(world.nodes[READER].nr_peers, SECTIONS);
	cr_expect_leq(world.nodes[READER].most_calls, SECTIONS * TREE_CALLS_AT_ONCE);
	for (uint32_t id = 1; id <= WORLD_NODES; id++)
		if (world.nodes[id].nr_requests != 1 ||
		    world.nodes[id].nr_peers > (id <= WORLD_VOTERS ? 0 : 30))
			cr_assert_fail("node %u has called %u nodes", id, world.nodes[id].nr_peers);
}

Test(tree_calls, a_small_cluster_has_no_relays)
{
	world.config->nr_nodes = TREE_SMALL_MAX;
	call_all();
	tree_world_run(1);
	expect_complete();
	cr_expect_eq(world.nodes[READER].nr_peers, TREE_SMALL_MAX);
}

Test(tree_calls, replaces_dead_heads_and_remembers_them)
{
	world.nodes[257].is_silent = world.nodes[529].is_silent = true;
	world.nodes[769].refusal = -EHOSTUNREACH;
	call_all();
	tree_world_run(6000);
	expect_complete();
	cr_expect_leq(world.nodes[READER].nr_peers, SECTIONS + 3);
	call_all();
	tree_world_run(20);
	cr_expect(results[258].nr && results[500].nr && results[530].nr);
}

Test(tree_calls, a_group_without_a_head_has_another_relay)
{
	for (size_t i = 32; i < 48; i++)
		world.config->nodes[i].voter = true;
	call_all();
	tree_world_run(20);
	expect_complete();
	cr_expect_eq(world.nodes[33].nr_peers, TREE_GROUP - 1);
}

Test(tree_calls, no_failure_of_other_nodes_hides_a_live_one)
{
	for (unsigned seed = 1; seed <= 12; seed++) {
		unsigned state = seed, rack = (unsigned)rand_r(&state) % WORLD_NODES;

		call_all();
		tree_world_run(seed % 6);
		for (uint32_t id = 1; id < READER; id++) {
			unsigned fate = (unsigned)rand_r(&state) % (5 * seed);

			world.nodes[id].is_silent = fate == 0 || id - rack < 300;
			world.nodes[id].refusal = fate == 1 ? -EHOSTUNREACH : 0;
			world.nodes[id].cannot_dial = fate == 2;
		}
		tree_world_run(30000);
		expect_complete();
		for (uint32_t id = 1; id < READER; id++)
			world.nodes[id] = (struct world_node){ world.nodes[id].host };
	}
}

Test(tree_calls, long_polls_do_not_delay_other_calls)
{
	static const struct msg_events_wait_req req;
	struct result polls = { 0 };

	for (uint32_t id = 1; id <= WORLD_NODES; id++)
		tree_call(calls, id, MSG_events_wait, &req, 15000, note, &polls);
	call_all();
	tree_world_run(20);
	expect_complete();
	cr_expect_eq(polls.nr, 0);
}

Test(tree_calls, a_host_that_stops_ends_the_queued_calls)
{
	call_all();
	for (uint32_t id = 1; id <= WORLD_NODES; id++)
		world.nodes[id].refusal = -ECANCELED;
	tree_world_run(1);
	expect_complete();
	cr_expect_eq(results[TREE_SECTION].status, -ECANCELED);
	tree_calls_free(calls);
}

Test(tree_calls, a_relay_passes_on_no_changes)
{
	tree_forward(&world.nodes[6].host,
		     &(struct msg_forward_req){ .node = 7, .type = MSG_proc_control }, note,
		     &results[0]);
	cr_expect_eq(results[0].status, -EOPNOTSUPP);
}
