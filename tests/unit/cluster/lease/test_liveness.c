/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A node that changes between reports through the tree and heartbeats. */
#include <criterion/criterion.h>

#include "cluster/lease/lease_choice.h"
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

Test(liveness, a_dead_node_stays_dead_when_the_leader_would_wait_longer)
{
	set_replica(true);
	step(LEASE_HEARTBEAT, false);
	cr_assert_eq(after(TIME_LEASE_MS + TIME_MARGIN_MS), LIVENESS_DEAD);
	patience_note(&leader.patience, 300, now);
	cr_assert_eq(after(50), LIVENESS_DEAD, "after a late heartbeat of another node");
	now += TIME_LEASE_MS;
	cr_assert_eq(after(50), LIVENESS_DEAD, "after a standstill of the leader");
	step(LEASE_HEARTBEAT, false);
	cr_assert_eq(after(50), LIVENESS_ALIVE);
}

static bool would_node_2_take_over(void)
{
	const struct config_fs *fs = &c->fs[0];
	const struct lease_position pos = { .fs = fs->id,
					    .at = fs->epoch,
					    .copy = LEASE_COPY_WHOLE };
	struct lease_actions out;
	struct cmd_fs_change cmd;

	lease_leader_step(&leader,
			  &(struct lease_event){ LEASE_HEARTBEAT, now, true, .node = 2, .pos = &pos,
						 .nr_pos = 1 },
			  c, &out);
	lease_actions_release(&out);
	return lease_choose(&(struct lease_view){ &leader, c, fs, now }, &cmd) && cmd.server == 2;
}

Test(liveness, a_new_primary_has_time_for_its_first_heartbeat)
{
	struct config_fs *fs = &c->fs[0];

	fs->nr_members = fs->nr_in_sync = 2;
	fs->members[0] = fs->in_sync[0] = 2;
	fs->members[1] = fs->in_sync[1] = fs->server = NODE;
	after(100);
	cr_assert_not(would_node_2_take_over());
	after(TIME_LEASE_MS + TIME_MARGIN_MS);
	cr_assert(would_node_2_take_over(), "it may have died meanwhile");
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

/* NODE reports until SILENT_MS from now. Returns how many ms from now the leader passes the lead.
 */
static uint64_t time_of_handover(uint64_t silent_ms)
{
	static const uint32_t voters[] = { 1, 2, 3 };
	const uint64_t began = now;
	struct lease_actions out = { 0 };

	for (; !out.successor && now < began + 60000; now += 50) {
		for (uint32_t id = 1; id <= 3; id++) {
			lease_leader_step(&leader,
					  &(struct lease_event){ LEASE_HEARTBEAT, now, true,
								 .node = id },
					  c, &out);
			lease_actions_release(&out);
		}
		if (now < began + silent_ms)
			step(LEASE_REPORT, false);
		lease_leader_step(&leader,
				  &(struct lease_event){ LEASE_TICK, now, true, .voters = voters,
							 .nr_voters = 3 },
				  c, &out);
		lease_actions_release(&out);
	}
	return now - began;
}

Test(liveness, the_leader_keeps_the_lead_until_a_silent_node_is_dead)
{
	cr_assert_lt(time_of_handover(60000), 11000);
	cr_assert_gt(time_of_handover(4000), 4000 + TIME_TREE_DOWN_MS);
	cr_assert_lt(time_of_handover(0), 11000, "a dead node does not keep it");
}
