/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A node that changes between reports through the tree and heartbeats. */
#include <criterion/criterion.h>

#include "cluster/lease/liveness.h"
#include "tests/lib/large_config.h"

enum { NODE = 20 };

static struct lease_leader leader;
static struct config *c;
static uint64_t now = 100000;

static size_t step(enum lease_event_type type, bool leaving)
{
	struct lease_actions out;

	lease_leader_step(&leader,
			  &(struct lease_event){ type, now, true, .node = NODE,
						 .leaving = leaving },
			  c, &out);
	lease_actions_release(&out);
	return out.nr_grants;
}

static enum liveness after(uint64_t ms)
{
	for (uint64_t end = now + ms; now < end; step(LEASE_TICK, false))
		now += 50;
	return liveness_of(&leader, NODE, now);
}

static void set_replica(bool has_one)
{
	c->fs[0].members[0] = c->fs[0].in_sync[0] = c->fs[0].server = has_one ? NODE : 1;
}

static void begin(void)
{
	c = large_config_new(40);
	lease_leader_init(&leader, 1, &(struct cluster_times)CLUSTER_TIMES_DEFAULT);
	step(LEASE_LEAD, false);
	cr_assert_eq(after(2000), LIVENESS_UNKNOWN);
	step(LEASE_REPORT, false);
	cr_assert_eq(after(50), LIVENESS_ALIVE);
}

static void end(void)
{
	lease_leader_release(&leader);
	config_unref(c);
}

TestSuite(liveness, .init = begin, .fini = end);

Test(liveness, a_new_replica_has_time_for_its_first_heartbeat)
{
	set_replica(true);
	cr_assert_eq(after(3000), LIVENESS_ALIVE);
	step(LEASE_HEARTBEAT, false);
	cr_assert_eq(after(TIME_LEASE_MS), LIVENESS_ALIVE);
	cr_assert_eq(after(TIME_MARGIN_MS), LIVENESS_DEAD);
	set_replica(false);
	cr_assert_neq(after(50), LIVENESS_ALIVE);
}

Test(liveness, a_report_neither_renews_nor_ends_a_lease)
{
	set_replica(true);
	cr_assert_eq(step(LEASE_HEARTBEAT, false), 1);
	step(LEASE_REPORT, true);
	cr_assert_eq(after(TIME_LEASE_MS), LIVENESS_ALIVE);
	cr_assert(lease_leader_alive(&leader, NODE, now));
	cr_assert_eq(step(LEASE_REPORT, false), 0);
	cr_assert_eq(after(TIME_MARGIN_MS), LIVENESS_DEAD);
}

Test(liveness, a_node_that_left_by_heartbeat_returns_through_the_tree)
{
	step(LEASE_HEARTBEAT, true);
	cr_assert_eq(after(50), LIVENESS_LEAVING);
	step(LEASE_REPORT, false);
	cr_assert_eq(after(TIME_TREE_DOWN_MS - 50), LIVENESS_ALIVE);
	cr_assert_eq(after(50), LIVENESS_DEAD);
}
