/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader's choice among copies of which one may have gone back in time. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cluster/lease/lease.h"
#include "cluster/lease/withdrawal.h"

enum { NODES = 3, EPOCH = 5, CONFIG = 50 };

/* Node 1 is the recorded server. A node is down until it has something to say. */
static struct config *c;
static struct lease_leader l;
static uint64_t now;
static struct node {
	bool up, older_version, leaves;
	struct lease_position pos;
	uint64_t config_version;
	bool granted; /* in the last run() */
	uint64_t floor_lsn; /* it was told then */
} nodes[NODES + 1];
static struct cmd_fs_change change; /* the first that was proposed; it is not applied */
static unsigned nr_no_ops, nr_forgets;

static void end(void)
{
	config_unref(c);
	lease_leader_release(&l);
}

TestSuite(lease_choice, .fini = end);

/* The members are the three nodes, and IN_SYNC is a string of their numbers. */
static void begin(const char *in_sync)
{
	static const struct cluster_times times = CLUSTER_TIMES_DEFAULT;
	struct lease_actions out;
	struct config_fs *fs;

	c = config_new();
	c->version = CONFIG;
	fs = config_add_fs(c, 1);
	*fs = (struct config_fs){ .id = 1, .epoch = EPOCH, .server = 1, .copies = NODES };
	for (uint32_t id = 1; id <= NODES; id++) {
		config_add_node(c, id)->state = NODE_UP;
		fs->members[fs->nr_members++] = id;
	}
	for (; *in_sync; in_sync++)
		fs->in_sync[fs->nr_in_sync++] = (uint32_t)(*in_sync - '0');
	now = 10000;
	lease_leader_init(&l, 1, &times);
	lease_leader_step(&l, &(struct lease_event){ LEASE_LEAD, now }, c, &out);
}

/* The node has just started. */
static struct lease_position *starts(uint32_t id, enum lease_copy copy, uint64_t lsn,
				     uint64_t committed)
{
	nodes[id] = (struct node){ .up = true, .config_version = CONFIG };
	nodes[id].pos = (struct lease_position){ .fs = 1,
						 .epoch = 4,
						 .lsn = lsn,
						 .at = EPOCH,
						 .committed = { committed ? 4 : 0, committed },
						 .copy = copy,
						 .unconfirmed = true };
	return &nodes[id].pos;
}

static void beat(uint32_t id)
{
	struct node *n = &nodes[id];
	struct lease_event ev = { LEASE_HEARTBEAT,
				  now,
				  .sure = true,
				  .node = id,
				  .leaving = n->leaves,
				  .pos = &n->pos,
				  .nr_pos = !!n->pos.fs,
				  .tells_history = !n->older_version,
				  .config_version = n->config_version,
				  .log_index = CONFIG + 1 };
	struct lease_actions out;

	lease_leader_step(&l, &ev, c, &out);
	n->granted |= out.nr_grants;
	if (out.nr_floors)
		n->floor_lsn = out.floors[0].pos.lsn;
}

static void note_proposal(const struct wire_writer *w)
{
	nr_no_ops += !config_cmd_decode(w->buf, w->len, CMD_catch_up, &(struct cmd_catch_up){ 0 });
	nr_forgets += config_cmd_type(w->buf, w->len) == CMD_fs_forget_departed;
	if (!change.server && config_cmd_decode(w->buf, w->len, CMD_fs_change, &change) < 0)
		change.server = 0;
}

static void run(uint64_t ms)
{
	for (uint32_t id = 1; id <= NODES; id++)
		nodes[id].granted = false, nodes[id].floor_lsn = 0;
	for (uint64_t until = now + ms; now < until; now += 50) {
		struct lease_actions out;

		for (uint32_t id = 1; id <= NODES; id++)
			if (nodes[id].up)
				beat(id);
		lease_leader_step(&l, &(struct lease_event){ LEASE_TICK, now }, c, &out);
		for (size_t i = 0; i < out.nr_proposals; i++)
			note_proposal(&out.proposals[i]);
		lease_actions_release(&out);
	}
}

static void nobody_serves(uint64_t ms)
{
	run(ms);
	cr_assert_not(nodes[1].granted);
	cr_assert_eq(change.server, 0);
}

/* As cfsd does when it is told a floor. */
static void admits(uint32_t id, uint64_t floor_lsn)
{
	cr_assert_eq(nodes[id].floor_lsn, floor_lsn);
	nodes[id].pos.copy = LEASE_COPY_SURVIVED;
	nodes[id].pos.restored = true;
}

static void corosync_says(uint32_t id, enum site_quorum state)
{
	c->nodes[id - 1].site_quorum = (uint8_t)state;
}

/* Node 1 serves, and node 3 has the shortest log. */
static void begin_serving(void)
{
	begin("123");
	for (uint32_t id = 1; id <= NODES; id++)
		starts(id, LEASE_COPY_WHOLE, 210 - id, 200)->unconfirmed = false;
	run(1000);
	cr_assert(nodes[1].granted);
}

Test(lease_choice, a_report_from_before_a_restart_promotes_no_copy)
{
	begin_serving();
	c->fs[0].nr_in_sync = 2;
	nodes[2].up = false;
	lease_leader_doubt(&l, 2);
	nodes[1].leaves = true;
	run(100);
	cr_assert_eq(change.server, 0, "node 2 may return from a backup");
	nodes[2].up = true;
	run(100);
	cr_assert_eq(change.server, 2, "it had only lost its connection");
}

Test(lease_choice, a_quorate_copy_takes_over_when_the_lease_has_ended)
{
	begin_serving();
	corosync_says(1, SITE_QUORUM_INQUORATE);
	corosync_says(2, SITE_QUORUM_SILENT);
	nobody_serves(TIME_LEASE_MS + TIME_MARGIN_MS - 50);
	run(50);
	cr_assert_eq(change.server, 3);
	cr_assert_eq(change.in_sync.n, 2);
}

Test(lease_choice, nothing_changes_while_no_node_is_quorate)
{
	begin_serving();
	for (uint32_t id = 1; id <= NODES; id++)
		corosync_says(id, SITE_QUORUM_ABSENT);
	nobody_serves(5000);
	corosync_says(1, SITE_QUORUM_QUORATE);
	run(50);
	cr_assert(nodes[1].granted && !change.server);
}

Test(lease_choice, an_unconfirmed_copy_waits_for_a_longer_inquorate_one)
{
	begin("13");
	corosync_says(1, SITE_QUORUM_INQUORATE);
	starts(1, LEASE_COPY_WHOLE, 210, 200);
	starts(3, LEASE_COPY_WHOLE, 205, 200);
	nobody_serves(5000);
	starts(3, LEASE_COPY_WHOLE, 210, 200);
	run(100);
	cr_assert_eq(change.server, 3);
}

Test(lease_choice, a_whole_standby_below_the_floor_loses_to_the_survivors)
{
	begin("123");
	starts(1, LEASE_COPY_SURVIVED, 200, 199);
	starts(2, LEASE_COPY_SURVIVED, 205, 199);
	starts(3, LEASE_COPY_WHOLE, 100, 99);
	nobody_serves(2000);
	admits(3, 199);
	run(100);
	cr_assert_eq(change.server, 2);
	cr_assert_eq(change.in_sync.n, 1);
}

Test(lease_choice, a_whole_copy_that_lacks_nothing_committed_beats_longer_survivors)
{
	begin("123");
	starts(1, LEASE_COPY_SURVIVED, 205, 199);
	starts(2, LEASE_COPY_SURVIVED, 205, 199);
	starts(3, LEASE_COPY_WHOLE, 199, 99);
	run(200);
	cr_assert_eq(change.server, 3);
}

Test(lease_choice, all_of_a_survivor_of_an_older_version_may_be_committed)
{
	begin("13");
	starts(1, LEASE_COPY_SURVIVED, 200, 0)->unconfirmed = false;
	nodes[1].older_version = true;
	starts(3, LEASE_COPY_WHOLE, 100, 99);
	run(1000);
	cr_assert_eq(change.server, 0);
	admits(3, 200);
	run(100);
	cr_assert_eq(change.server, 1);
}

Test(lease_choice, a_server_that_returns_first_waits_for_a_second_copy)
{
	begin("123");
	starts(1, LEASE_COPY_WHOLE, 100, 99)->fs = 0;
	nobody_serves(100);
	nodes[1].pos.fs = 1;
	nobody_serves(10000);
	starts(2, LEASE_COPY_WHOLE, 100, 99);
	run(100);
	cr_assert(nodes[1].granted, "the third is not waited for");
}

Test(lease_choice, a_standby_that_returns_first_waits_until_the_others_are_given_up)
{
	begin("13");
	starts(3, LEASE_COPY_WHOLE, 100, 99);
	nobody_serves(10000);
	c->nodes[0].use = NODE_GIVEN_UP;
	run(100);
	cr_assert_eq(change.server, 3);
}

Test(lease_choice, a_running_standby_takes_over_alone_when_the_lease_ends)
{
	begin("13");
	starts(3, LEASE_COPY_WHOLE, 100, 99)->unconfirmed = false;
	run(TIME_LEASE_MS + TIME_MARGIN_MS + 50);
	cr_assert_eq(change.server, 3);
}

Test(lease_choice, a_restarted_server_makes_way_for_a_longer_whole_copy)
{
	begin("123");
	starts(1, LEASE_COPY_WHOLE, 100, 99);
	starts(2, LEASE_COPY_WHOLE, 101, 99);
	run(1000);
	cr_assert_not(nodes[1].granted);
	cr_assert_eq(change.server, 2);
}

Test(lease_choice, a_server_resumed_from_a_snapshot_with_its_memory_is_told_the_floor)
{
	begin("123");
	starts(2, LEASE_COPY_SURVIVED, 200, 199);
	run(50);
	starts(1, LEASE_COPY_WHOLE, 100, 100)->unconfirmed = false;
	nobody_serves(1000);
	cr_assert_eq(nodes[1].floor_lsn, 199);
}

Test(lease_choice, a_running_server_keeps_its_lease_though_its_report_is_older_than_a_standbys)
{
	begin("12");
	starts(2, LEASE_COPY_WHOLE, 200, 199)->unconfirmed = false;
	run(50);
	starts(1, LEASE_COPY_WHOLE, 190, 190)->unconfirmed = false;
	run(50);
	cr_assert(nodes[1].granted);
}

Test(lease_choice, the_only_copy_in_sync_loses_to_a_stale_one_that_has_more)
{
	begin("1");
	starts(1, LEASE_COPY_WHOLE, 100, 99);
	starts(2, LEASE_COPY_WHOLE, 150, 149);
	nobody_serves(1000);
	admits(1, 149);
	nobody_serves(10000);
	starts(3, LEASE_COPY_SURVIVED, 170, 169);
	run(100);
	cr_assert_eq(change.server, 3);
	cr_assert(change.force);
}

Test(lease_choice, a_survivor_loses_to_a_stale_survivor_only_if_that_was_in_sync)
{
	begin("1");
	starts(1, LEASE_COPY_SURVIVED, 100, 99);
	starts(2, LEASE_COPY_SURVIVED, 150, 149);
	run(1000);
	cr_assert(nodes[1].granted);
	cr_assert_eq(change.server, 0);
	nodes[2].pos.was_in_sync = true;
	beat(2);
	nobody_serves(TIME_LEASE_MS);
	run(TIME_MARGIN_MS + 50);
	cr_assert_eq(change.server, 2);
}

static void node3_has_just_left(void)
{
	begin("12");
	c->fs[0].departed[c->fs[0].nr_departed++] = 3;
}

Test(lease_choice, a_departure_is_forgotten_when_all_others_have_synced)
{
	node3_has_just_left();
	starts(1, LEASE_COPY_WHOLE, 100, 99)->at = EPOCH - 1;
	starts(2, LEASE_COPY_WHOLE, 100, 99);
	run(200);
	nodes[1].pos.at = EPOCH;
	nodes[2].pos.owes_sync = true;
	run(200);
	cr_assert_eq(nr_forgets, 0);
	nodes[2].pos.owes_sync = false;
	run(200);
	cr_assert_eq(nr_forgets, 1);
}

static uint8_t force_over(bool is_restored)
{
	node3_has_just_left();
	starts(1, LEASE_COPY_SURVIVED, 100, 99);
	starts(2, LEASE_COPY_SURVIVED, 100, 99)->restored = is_restored;
	starts(3, LEASE_COPY_WHOLE, 150, 149);
	run(100);
	cr_assert_eq(change.server, 3);
	return change.force;
}

Test(lease_choice, a_departed_copy_replaces_survivors_without_a_loss)
{
	cr_assert_eq(force_over(false), FS_FORCE_OVER_SURVIVORS);
}

Test(lease_choice, a_departed_copy_replaces_a_restored_one_with_a_loss)
{
	cr_assert_eq(force_over(true), FS_FORCE_ANY);
}

/* In older versions a repaired copy reports no position, only what it knows to be committed. */
static void starts_repaired(uint32_t id, uint64_t committed)
{
	struct lease_position *pos = starts(id, LEASE_COPY_SURVIVED, 0, committed);

	pos->epoch = 0;
	pos->was_in_sync = true;
}

Test(lease_choice, a_repaired_copy_loses_to_a_stale_one_only_if_that_has_more_committed)
{
	begin("1");
	starts_repaired(1, 149);
	starts(2, LEASE_COPY_WHOLE, 100, 99);
	run(2000);
	cr_assert(nodes[1].granted);
	cr_assert_eq(change.server, 0);
	starts(3, LEASE_COPY_WHOLE, 170, 169);
	run(2000);
	cr_assert_eq(change.server, 3);
}

Test(lease_choice, a_repaired_copy_wins_against_an_older_backup)
{
	begin("12");
	starts(1, LEASE_COPY_SURVIVED, 100, 99)->restored = true;
	starts_repaired(2, 149);
	nodes[2].pos.copy = LEASE_COPY_BROKEN;
	run(4000);
	cr_assert_eq(change.server, 2);
}

Test(lease_choice, the_latest_repaired_copy_wins_against_a_backup_that_is_ahead_of_its_note)
{
	begin("123");
	starts(1, LEASE_COPY_BROKEN, 50, 10)->repaired = true;
	starts(2, LEASE_COPY_BROKEN, 150, 10)->repaired = true;
	starts(3, LEASE_COPY_SURVIVED, 100, 10)->restored = true;
	run(4000);
	cr_assert_eq(change.server, 2);
}

Test(lease_choice, a_repaired_copy_loses_to_a_shorter_one_that_is_only_broken)
{
	begin("12");
	starts(1, LEASE_COPY_BROKEN, 150, 10)->repaired = true;
	starts(2, LEASE_COPY_BROKEN, 149, 10);
	run(4000);
	cr_assert_eq(change.server, 2);
}

Test(lease_choice, a_repaired_copy_without_its_note_does_not_lose_to_a_stale_one)
{
	begin("1");
	starts(1, LEASE_COPY_BROKEN, 1, 0)->repaired = true;
	starts(2, LEASE_COPY_WHOLE, 100, 99);
	run(4000);
	cr_assert(nodes[1].granted);
	cr_assert_eq(change.server, 0);
}

Test(lease_choice, a_backup_loses_to_the_latest_stale_copy_even_if_that_is_broken)
{
	begin("1");
	starts(1, LEASE_COPY_SURVIVED, 100, 99)->restored = true;
	starts(2, LEASE_COPY_WHOLE, 120, 119);
	starts(3, LEASE_COPY_BROKEN, 150, 149);
	run(4000);
	cr_assert_eq(change.server, 3);
}

Test(lease_choice, a_survivor_does_not_lose_to_a_broken_stale_copy)
{
	begin("1");
	starts(1, LEASE_COPY_SURVIVED, 100, 99);
	starts(2, LEASE_COPY_BROKEN, 150, 149)->was_in_sync = true;
	run(4000);
	cr_assert(nodes[1].granted);
	cr_assert_eq(change.server, 0);
}

Test(lease_choice, two_repaired_copies_do_not_replace_each_other)
{
	begin("1");
	starts_repaired(1, 99);
	starts_repaired(2, 99);
	run(2000);
	cr_assert(nodes[1].granted);
	cr_assert_eq(change.server, 0);
}

Test(lease_choice, the_only_copy_in_sync_does_not_wait_for_dead_members)
{
	begin("1");
	starts(1, LEASE_COPY_WHOLE, 100, 99);
	run(TIME_LEASE_MS + TIME_MARGIN_MS + 50);
	cr_assert(nodes[1].granted);
}

Test(lease_choice, a_leader_whose_log_went_back_pauses_and_moves_past_the_lost_epoch)
{
	begin("12");
	starts(3, LEASE_COPY_WHOLE, 200, 199)->at = EPOCH + 1;
	nodes[3].config_version = CONFIG + 1;
	run(100);
	cr_assert_eq(l.ahead.node, 0, "the entry is in the log, and about to be applied");
	nodes[3].config_version = CONFIG + 2;
	run(50);
	cr_assert_eq(l.ahead.node, 3);
	starts(1, LEASE_COPY_WHOLE, 100, 99);
	starts(2, LEASE_COPY_WHOLE, 100, 99);
	nobody_serves(2000);
	cr_assert_gt(nr_no_ops, 0);
	c->version = CONFIG + 3;
	run(100);
	cr_assert_not(nodes[1].granted);
	cr_assert(change.server == 1 && change.in_sync.n == 2 && change.expected == EPOCH);
	c->fs[0].epoch = nodes[1].pos.at = nodes[2].pos.at = nodes[3].pos.at = EPOCH + 2;
	change.server = 0;
	beat(3);
	nobody_serves(100);
	admits(1, 199);
	admits(2, 199);
	run(100);
	cr_assert_eq(change.server, 3);
}

Test(lease_choice, a_leader_whose_log_lacks_a_filesystem_serves_nothing)
{
	begin("1");
	starts(3, LEASE_COPY_WHOLE, 100, 99)->fs = 2;
	run(50);
	starts(1, LEASE_COPY_WHOLE, 100, 99);
	nobody_serves(10000);
	cr_assert_eq(l.ahead.fs, 2);
	cr_assert_eq(nr_no_ops, 0);
}

Test(lease_choice, histories_and_floors_on_the_wire)
{
	struct lease_position sent = { .committed = { 7, 8 }, .restored = true, .repaired = true },
			      got = { 0 };
	struct lease_floor floor = { 1, 2, { 3, 4 } }, *floors;
	uint8_t buf[LEASE_FLOOR_LEN];
	struct wire_blob b = lease_pack_histories(&sent, 1, buf);
	size_t nr;

	cr_assert_eq(lease_unpack_histories(&b, &got, 0), -EBADMSG);
	cr_assert_eq(lease_unpack_histories(&b, &got, 1), 0);
	cr_assert(got.committed.epoch == 7 && got.committed.lsn == 8);
	cr_assert(got.restored && got.repaired && !got.unconfirmed && !got.was_in_sync);
	b = lease_pack_floors(&floor, 1, buf);
	cr_assert_eq(lease_unpack_floors(&b, &floors, &nr), 0);
	cr_assert(nr == 1 && floors->fs == 1 && floors->epoch == 2);
	cr_assert(floors->pos.epoch == 3 && floors->pos.lsn == 4);
	free(floors);
	b.len--;
	cr_assert_eq(lease_unpack_floors(&b, &floors, &nr), -EBADMSG);
}

Test(lease_choice, no_survivor_is_chosen_while_one_checks_its_metadata)
{
	begin("123");
	starts(1, LEASE_COPY_SURVIVED, 52, 40)->checking = true;
	starts(2, LEASE_COPY_SURVIVED, 50, 40);
	starts(3, LEASE_COPY_SURVIVED, 49, 40);
	nobody_serves(3000);
	starts(1, LEASE_COPY_BROKEN, 52, 40);
	run(1000);
	cr_assert_eq(change.server, 2);
}

Test(lease_choice, most_survivors_go_on_without_a_node_that_stays_off)
{
	begin("123");
	starts(2, LEASE_COPY_SURVIVED, 49, 40);
	starts(3, LEASE_COPY_SURVIVED, 50, 40);
	nobody_serves(TIME_POWER_LOSS_WAIT_MS - 1000);
	run(2000);
	cr_assert_eq(change.server, 3);
}

Test(lease_choice, one_good_survivor_waits_for_ever)
{
	begin("123");
	starts(2, LEASE_COPY_SURVIVED, 49, 40);
	nobody_serves(2 * TIME_POWER_LOSS_WAIT_MS);
	starts(3, LEASE_COPY_SURVIVED, 50, 40)->restored = true;
	nobody_serves(3000);
	starts(3, LEASE_COPY_SURVIVED, 50, 40)->damaged = true;
	nobody_serves(3000);
	starts(3, LEASE_COPY_BROKEN, 50, 40);
	nobody_serves(3000);
}

Test(lease_choice, a_silent_server_is_replaced_after_the_short_lease)
{
	begin_serving();
	c->level = LEASE_SHORT_LEVEL;
	nodes[1].up = false;
	nobody_serves(TIME_SERVE_MS + TIME_MARGIN_MS - 50);
	run(50);
	cr_assert_eq(change.server, 2);
}

Test(lease_choice, an_older_server_may_have_the_long_lease)
{
	begin_serving();
	c->level = LEASE_SHORT_LEVEL - 1;
	nodes[1].up = false;
	nobody_serves(TIME_LEASE_MS + TIME_MARGIN_MS - 50);
	run(50);
	cr_assert_eq(change.server, 2);
}

Test(lease_choice, a_member_that_died_with_the_server_is_not_promoted)
{
	begin_serving();
	c->level = LEASE_SHORT_LEVEL;
	nodes[1].up = nodes[2].up = false;
	run(TIME_LEASE_MS + TIME_MARGIN_MS);
	cr_assert_eq(change.server, 3);
}

static uint32_t successor_within(uint64_t ms)
{
	static const uint32_t voters[] = { 1, 2, 3 };
	struct lease_actions out = { 0 };

	for (uint64_t until = now + ms; now < until && !out.successor; now += 50) {
		for (uint32_t id = 1; id <= NODES; id++)
			if (nodes[id].up)
				beat(id);
		lease_leader_step(&l,
				  &(struct lease_event){ LEASE_TICK, now, .voters = voters,
							 .nr_voters = NODES },
				  c, &out);
		lease_actions_release(&out);
	}
	return out.successor;
}

Test(lease_choice, a_leader_that_serves_passes_the_lead_on_when_all_is_calm)
{
	begin_serving();
	c->level = LEASE_SHORT_LEVEL;
	c->version++;
	cr_assert_eq(successor_within(9000), 0);
	cr_assert_eq(successor_within(2000), 3);
	config_add_fs(c, 2)->server = 3;
	cr_assert_eq(successor_within(11000), 2);
	config_add_fs(c, 3)->server = 2;
	cr_assert_eq(successor_within(30000), 0);
}

Test(lease_choice, the_lead_stays_while_a_voter_is_down_or_the_leader_serves_nothing)
{
	begin_serving();
	c->level = LEASE_SHORT_LEVEL;
	nodes[2].up = false;
	cr_assert_eq(successor_within(30000), 0);
	nodes[2].up = true;
	c->fs[0].server = 2;
	cr_assert_eq(successor_within(30000), 0);
}

Test(lease_choice, a_node_with_a_hung_disk_withdraws_only_if_the_others_have_a_quorum)
{
	begin("123");
	c->nodes[0].voter = true;
	cr_assert_not(withdrawal_is_due(c, 1, WITHDRAWAL_AFTER_MS), "it has the only vote");
	cr_assert(withdrawal_is_due(c, 2, WITHDRAWAL_AFTER_MS));
	c->nodes[1].voter = c->nodes[2].voter = true;
	cr_assert_not(withdrawal_is_due(c, 1, WITHDRAWAL_AFTER_MS - 1));
	cr_assert(withdrawal_is_due(c, 1, WITHDRAWAL_AFTER_MS));
	c->nodes[0].state = NODE_DOWN;
	cr_assert(withdrawal_is_due(c, 1, WITHDRAWAL_AFTER_MS));
	cr_assert_not(withdrawal_is_due(c, 2, WITHDRAWAL_AFTER_MS), "one voter would be left");
}
