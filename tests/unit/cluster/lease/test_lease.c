/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Leases on a virtual clock: a leader, nodes that send heartbeats, and the log as a function call. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/lease/lease.h"
#include "tests/lib/configs.h"

static const struct cluster_times times = CLUSTER_TIMES_DEFAULT;

struct bench {
	struct config *c;
	struct lease_leader l;
	struct lease_actions out;
	uint64_t now, index;
	uint32_t voters[8];
	size_t nr_voters;
	uint32_t firewalled; /* The leader cannot connect to this node. */
	bool hold; /* proposals wait in out */
};

static void bench_release(struct bench *b)
{
	config_unref(b->c);
	lease_leader_release(&b->l);
	lease_actions_release(&b->out);
}
#define _cleanup_bench_ __attribute__((cleanup(bench_release)))
#define _cleanup_node_ __attribute__((cleanup(lease_node_release)))

static int apply(struct bench *b, enum config_cmd type, const void *cmd)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	cr_assert_eq(config_cmd_encode(&w, type, cmd), 0);
	r = config_apply(b->c, w.buf, w.len, ++b->index);
	wire_writer_release(&w);
	return r;
}
#define APPLY(b, name, ...) apply(b, CMD_##name, &(struct cmd_##name){ __VA_ARGS__ })

static void add_nodes(struct bench *b, uint32_t nr, enum node_state state)
{
	for (uint32_t i = 1; i <= nr; i++) {
		char name[8];

		snprintf(name, sizeof(name), "n%u", b->c->next_node_id);
		cr_assert_gt(configs_join(b->c, name, name, 1), 0);
		b->c->nodes[b->c->nr_nodes - 1].state = state;
	}
}

/* NR nodes that are UP, the root filesystem on node 1, all in sync; node 1 leads since 1000 ms before now. */
static void setup(struct bench *b, uint32_t nr)
{
	struct wire_u32s all = { 0 };

	bench_release(b);
	*b = (struct bench){ .c = config_new() };
	b->c->cluster_id = 1;
	b->c->next_node_id = 1;
	add_nodes(b, nr, NODE_UP);
	for (uint32_t i = 1; i <= nr && i <= 3; i++)
		all.v[all.n++] = i;
	cr_assert_eq(APPLY(b, fs_create, "root", "/", 1), 1);
	cr_assert_eq(APPLY(b, fs_set_members, 1, 1, all), 0);
	cr_assert_eq(APPLY(b, fs_change, 1, 1, 1, all, 0), 0);
	b->now = 10000;
	b->voters[0] = 1;
	b->nr_voters = 1;
	b->c->nodes[0].voter = true;
	lease_leader_init(&b->l, 1, &times);
	lease_leader_step(&b->l, &(struct lease_event){ LEASE_LEAD, b->now }, b->c, &b->out);
}

static void step(struct bench *b, struct lease_event *ev)
{
	lease_actions_release(&b->out);
	ev->now_ms = b->now;
	lease_leader_step(&b->l, ev, b->c, &b->out);
	for (size_t i = 0; i < b->out.nr_proposals && !b->hold; i++)
		cr_assert_geq(config_apply(b->c, b->out.proposals[i].buf, b->out.proposals[i].len, ++b->index), 0);
}

/* A heartbeat with a position; the number of grants. */
static size_t beat_at(struct bench *b, uint32_t node, uint64_t lsn)
{
	struct lease_position pos = { 1, b->c->fs[0].epoch, lsn };

	step(b, &(struct lease_event){ LEASE_HEARTBEAT, .sure = true, .node = node, .pos = &pos, .nr_pos = 1 });
	return b->out.nr_grants;
}

static size_t beat(struct bench *b, uint32_t node)
{
	return beat_at(b, node, 1);
}

static bool reaches(void *b, uint32_t node)
{
	return node != ((struct bench *)b)->firewalled;
}

static void tick(struct bench *b)
{
	step(b, &(struct lease_event){ LEASE_TICK, .voters = b->voters, .nr_voters = b->nr_voters,
				       .reaches = reaches, .ctx = b });
}

/* Time passes in ticks of 50 ms; the nodes of MASK (bit = id) send a heartbeat every 100 ms. */
static void run(struct bench *b, uint64_t ms, unsigned mask)
{
	for (uint64_t end = b->now + ms; b->now < end; b->now += 50) {
		for (uint32_t id = 1; id < 32 && b->now % 100 == 0; id++)
			if (mask & 1u << id)
				beat(b, id);
		tick(b);
	}
}
enum { N1 = 1 << 1, N2 = 1 << 2, N3 = 1 << 3, N4 = 1 << 4, N5 = 1 << 5 };

static enum node_state state_of(struct bench *b, uint32_t id)
{
	return config_node_by_id(b->c, id)->state;
}

/* How long the leader waits for the silent server, CALM_MS after node 3 was DELAY_MS late. */
static uint64_t wait_after_delay(uint64_t delay_ms, uint64_t calm_ms)
{
	_cleanup_bench_ struct bench b = { 0 };
	uint64_t began;

	setup(&b, 3);
	run(&b, 1000, N1 | N2 | N3);
	run(&b, delay_ms, N1 | N2);
	run(&b, 100 + calm_ms, N1 | N2 | N3);
	for (began = b.now - 100; b.c->fs[0].server == 1 && b.now < began + 10000;)
		run(&b, 100, N2 | N3);
	return b.now - 100 - began;
}

Test(lease, late_heartbeats_make_the_leader_wait_longer_for_a_while)
{
	const uint64_t usual = wait_after_delay(0, 0);

	cr_assert_leq(usual, TIME_LEASE_MS + TIME_MARGIN_MS);
	cr_assert_geq(wait_after_delay(100, 0), 1800);
	cr_assert_leq(wait_after_delay(400, 0), TIME_PATIENCE_MAX_MS);
	cr_assert_eq(wait_after_delay(400, PATIENCE_FADE_MS), usual);
	cr_assert_eq(wait_after_delay(2000, 1000), usual, "a node that was dead was not late");
}

Test(lease, a_node_that_restarts_quickly_was_not_late)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	run(&b, 1000, N1 | N2 | N3);
	run(&b, 400, N1 | N2);
	step(&b, &(struct lease_event){ LEASE_HEARTBEAT, .node = 3, .connected_ms = b.now - 10 });
	cr_assert_eq(b.out.patience_ms, 0);
}

Test(lease, a_new_leader_is_as_patient_as_the_last)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	step(&b, &(struct lease_event){ LEASE_LEAD, .patience_ms = 2000 });
	run(&b, 1500, N2 | N3);
	cr_assert_eq(b.c->fs[0].server, 1);
	beat(&b, 2);
	cr_assert_geq(b.out.patience_ms, 1900);
	run(&b, 600, N2 | N3);
	cr_assert_neq(b.c->fs[0].server, 1);
}

Test(lease, only_the_server_gets_a_grant_and_only_from_a_sure_leader)
{
	_cleanup_bench_ struct bench b = { 0 };
	struct lease_event unsure = { LEASE_HEARTBEAT, .node = 1 };

	setup(&b, 3);
	cr_assert_eq(beat(&b, 1), 1);
	cr_assert_eq(b.out.grants[0].fs, 1);
	cr_assert_eq(b.out.grants[0].epoch, 2);
	cr_assert_eq(beat(&b, 2), 0);
	cr_assert_eq(beat(&b, 9), 0, "not a node");
	step(&b, &unsure);
	cr_assert_eq(b.out.nr_grants, 0);
	step(&b, &(struct lease_event){ LEASE_FOLLOW });
	cr_assert_eq(beat(&b, 1), 0);
}

Test(lease, nothing_happens_while_all_are_well)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	b.nr_voters = 3;
	memcpy(b.voters, (uint32_t[]){ 1, 2, 3 }, 12);
	run(&b, 300, N1 | N2 | N3);
	b.index = 0;
	run(&b, 10000, N1 | N2 | N3);
	cr_assert_eq(b.index, 0, "no proposals");
	cr_assert_eq(b.c->fs[0].epoch, 2);
}

Test(lease, a_dead_server_is_replaced_after_its_lease_and_not_before)
{
	_cleanup_bench_ struct bench b = { 0 };
	uint64_t died;

	setup(&b, 3);
	run(&b, 1000, N1 | N2 | N3);
	died = b.now - 100; /* its last heartbeat */
	run(&b, 500, N2 | N3);
	cr_assert_eq(b.now, died + 600);
	cr_assert_eq(b.c->fs[0].server, 1, "lease and margin are not over");
	run(&b, 50, N2 | N3);
	cr_assert_eq(b.c->fs[0].epoch, 3);
	cr_assert_eq(b.c->fs[0].server, 2);
	cr_assert_eq(b.c->fs[0].nr_in_sync, 2, "the dead one left the in-sync set");
	cr_assert_not(config_fs_in_sync(&b.c->fs[0], 1));
	cr_assert(config_fs_is_member(&b.c->fs[0], 1), "it may come back");
	run(&b, 500, N2 | N3);
	cr_assert_eq(state_of(&b, 1), NODE_DOWN);
	cr_assert_eq(beat(&b, 2), 1);
	run(&b, 500, N1 | N2 | N3);
	cr_assert_eq(state_of(&b, 1), NODE_UP);
	cr_assert_eq(b.c->fs[0].server, 2);
}

Test(lease, the_longest_log_is_promoted)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	for (int i = 0; i < 20; i++, b.now += 50) {
		beat_at(&b, 2, 10);
		beat_at(&b, 3, 11);
		tick(&b);
	}
	cr_assert_eq(b.c->fs[0].server, 3);
}

Test(lease, a_member_without_a_position_is_never_promoted)
{
	struct lease_event none = { LEASE_HEARTBEAT, .sure = true };
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	for (int i = 0; i < 20; i++, b.now += 50) {
		none.node = 2;
		step(&b, &none);
		none.node = 3;
		step(&b, &none);
		tick(&b);
	}
	cr_assert_eq(b.c->fs[0].server, 1);
	cr_assert_eq(b.c->fs[0].epoch, 2, "unavailable, as long as nobody has a whole copy");
	beat_at(&b, 3, 11);
	tick(&b);
	cr_assert_eq(b.c->fs[0].server, 3);
}

Test(lease, a_full_disk_is_in_the_configuration)
{
	struct lease_position pos = { .fs = 1, .epoch = 2, .lsn = 10, .at = 2, .full = true };
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	run(&b, 1000, N1 | N2 | N3);
	step(&b, &(struct lease_event){ LEASE_HEARTBEAT, .sure = true, .node = 3, .pos = &pos, .nr_pos = 1 });
	tick(&b);
	cr_assert(b.c->nodes[2].disk_full && !b.c->nodes[0].disk_full);
	b.now += 600;
	pos.full = false;
	step(&b, &(struct lease_event){ LEASE_HEARTBEAT, .sure = true, .node = 3, .pos = &pos, .nr_pos = 1 });
	tick(&b);
	cr_assert_not(b.c->nodes[2].disk_full);
}

/* ---- lost writes ---- */

/* NODE says what its copy is worth, at the epoch of the record. */
static void say(struct bench *b, uint32_t node, uint64_t lsn, enum lease_copy copy)
{
	struct lease_position pos = { .fs = 1, .epoch = 2, .lsn = lsn, .at = b->c->fs[0].epoch, .copy = copy };

	step(b, &(struct lease_event){ LEASE_HEARTBEAT, .sure = true, .node = node, .pos = &pos, .nr_pos = 1 });
}

Test(lease, a_server_that_is_not_whole_is_replaced_at_once)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	run(&b, 1000, N1 | N2 | N3);
	say(&b, 1, 20, LEASE_COPY_SURVIVED);
	tick(&b);
	cr_assert_eq(b.c->fs[0].server, 2, "others are whole, however long its own may be");
	cr_assert_eq(b.c->fs[0].nr_in_sync, 2);
	say(&b, 2, 1, LEASE_COPY_NONE);
	tick(&b);
	cr_assert_eq(b.c->fs[0].server, 3);
	cr_assert_eq(b.c->fs[0].nr_in_sync, 1);
}

Test(lease, when_all_lost_power_the_longest_copy_serves_alone)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	say(&b, 1, 10, LEASE_COPY_SURVIVED);
	say(&b, 2, 12, LEASE_COPY_SURVIVED);
	tick(&b);
	cr_assert_eq(b.c->fs[0].epoch, 2, "the third may be whole");
	say(&b, 3, 11, LEASE_COPY_SURVIVED);
	tick(&b);
	cr_assert_eq(b.c->fs[0].epoch, 3);
	cr_assert_eq(b.c->fs[0].server, 2);
	cr_assert_eq(b.c->fs[0].nr_in_sync, 1);
	say(&b, 1, 10, LEASE_COPY_SURVIVED);
	say(&b, 2, 12, LEASE_COPY_SURVIVED);
	tick(&b);
	cr_assert_eq(b.c->fs[0].epoch, 3, "alone it helps itself");
	cr_assert_eq(beat(&b, 2), 1, "with its lease");
}

Test(lease, a_whole_copy_wins_however_short)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	say(&b, 1, 10, LEASE_COPY_SURVIVED);
	say(&b, 2, 12, LEASE_COPY_SURVIVED);
	say(&b, 3, 9, LEASE_COPY_WHOLE);
	tick(&b);
	cr_assert_eq(b.c->fs[0].server, 3);
	cr_assert_eq(b.c->fs[0].nr_in_sync, 1, "the others copy from it");
}

Test(lease, a_broken_copy_is_chosen_when_there_is_no_better)
{
	_cleanup_bench_ struct bench a = { 0 }, b = { 0 };

	setup(&a, 3);
	say(&a, 1, 12, LEASE_COPY_BROKEN);
	say(&a, 2, 10, LEASE_COPY_SURVIVED);
	say(&a, 3, 11, LEASE_COPY_BROKEN);
	tick(&a);
	cr_assert_eq(a.c->fs[0].server, 2);
	setup(&b, 3);
	say(&b, 1, 10, LEASE_COPY_BROKEN);
	say(&b, 2, 12, LEASE_COPY_NONE);
	say(&b, 3, 11, LEASE_COPY_BROKEN);
	tick(&b);
	cr_assert_eq(b.c->fs[0].server, 3);
	cr_assert_eq(b.c->fs[0].nr_in_sync, 1);
}

Test(lease, a_copy_that_is_none_is_never_chosen)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	say(&b, 1, 10, LEASE_COPY_SURVIVED);
	say(&b, 2, 12, LEASE_COPY_NONE);
	say(&b, 3, 11, LEASE_COPY_NONE);
	tick(&b);
	cr_assert_eq(b.c->fs[0].server, 1);
	cr_assert_eq(b.c->fs[0].epoch, 3, "it is told to go on alone");
	lease_actions_release(&b.out);
	setup(&b, 3);
	for (uint32_t i = 1; i <= 3; i++)
		say(&b, i, 10, LEASE_COPY_NONE);
	tick(&b);
	cr_assert_eq(b.c->fs[0].epoch, 2);
}

Test(lease, what_was_said_under_another_epoch_does_not_count)
{
	_cleanup_bench_ struct bench b = { 0 };
	struct lease_position old = { .fs = 1, .epoch = 2, .lsn = 11, .at = 1, .copy = LEASE_COPY_SURVIVED };

	setup(&b, 3);
	say(&b, 1, 10, LEASE_COPY_SURVIVED);
	say(&b, 2, 12, LEASE_COPY_SURVIVED);
	step(&b, &(struct lease_event){ LEASE_HEARTBEAT, .sure = true, .node = 3, .pos = &old, .nr_pos = 1 });
	tick(&b);
	cr_assert_eq(b.c->fs[0].epoch, 2, "it may have become whole since");
}

Test(lease, the_dead_are_waited_for_when_nobody_is_whole)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	run(&b, 1000, N1 | N2 | N3);
	for (int i = 0; i < 100; i++, b.now += 50) {
		say(&b, 2, 12, LEASE_COPY_SURVIVED);
		say(&b, 3, 11, LEASE_COPY_SURVIVED);
		tick(&b);
	}
	cr_assert_eq(b.c->fs[0].epoch, 2, "node 1 may be whole");
	beat_at(&b, 1, 10);
	tick(&b);
	cr_assert_eq(b.c->fs[0].epoch, 2, "and it is, and serves");
	cr_assert_eq(beat_at(&b, 1, 10), 1);
}

static void say_for_long(struct bench *b, enum lease_copy second, enum lease_copy third)
{
	for (int i = 0; i < 100; i++, b->now += 50) {
		say(b, 2, 11, second);
		say(b, 3, 12, third);
		tick(b);
	}
}

Test(lease, a_dead_node_that_is_given_up_is_not_waited_for)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	run(&b, 1000, N1 | N2 | N3);
	cr_assert_eq(APPLY(&b, node_set_use, 1, NODE_GIVEN_UP), -EBUSY);
	say_for_long(&b, LEASE_COPY_SURVIVED, LEASE_COPY_SURVIVED);
	cr_assert_eq(APPLY(&b, node_set_use, 1, NODE_GIVEN_UP), 0);
	tick(&b);
	cr_assert(b.c->fs[0].server == 3 && b.c->fs[0].nr_in_sync == 1 && !b.c->fs[0].stale_epoch);
}

Test(lease, a_stale_copy_serves_only_when_all_in_sync_are_given_up_and_dead)
{
	_cleanup_bench_ struct bench b = { 0 };
	const struct config_fs *fs;

	setup(&b, 3);
	fs = &b.c->fs[0];
	cr_assert_eq(APPLY(&b, fs_change, 1, 2, 1, { 1, { 1 } }, 0), 0);
	say_for_long(&b, LEASE_COPY_WHOLE, LEASE_COPY_NONE);
	cr_assert_eq(fs->server, 1);
	cr_assert_eq(APPLY(&b, node_set_use, 1, NODE_GIVEN_UP), 0);
	cr_assert_eq(beat(&b, 1), 1, "it is back at the last moment");
	tick(&b);
	cr_assert_eq(fs->server, 1);
	say_for_long(&b, LEASE_COPY_WHOLE, LEASE_COPY_NONE);
	cr_assert(fs->server == 2 && fs->nr_in_sync == 1 && fs->stale_epoch == 4);
}

Test(lease, positions_and_grants_on_the_wire)
{
	struct lease_position pos[] = { { 1, 2, 3, 4, LEASE_COPY_SURVIVED }, { 5, 6, 7, 8, LEASE_COPY_WHOLE } };
	struct lease_grant grants[] = { { 1, 2 }, { 3, 4 } }, *g;
	uint8_t buf[2 * LEASE_POSITION_LEN];
	struct lease_position *p;
	struct wire_blob b = lease_pack_positions(pos, 2, buf);
	size_t n;

	cr_assert_eq(lease_unpack_positions(&b, &p, &n), 0);
	cr_assert_eq(n, 2);
	cr_assert(p[0].fs == 1 && p[0].epoch == 2 && p[0].lsn == 3 && p[0].at == 4 && p[0].copy == LEASE_COPY_SURVIVED);
	cr_assert(p[1].fs == 5 && p[1].copy == LEASE_COPY_WHOLE);
	buf[LEASE_POSITION_LEN - 2] = LEASE_COPY_BROKEN + 1;
	cr_assert_eq(lease_unpack_positions(&b, &p, &n), -EBADMSG, "of a later version");
	b.len--;
	cr_assert_eq(lease_unpack_positions(&b, &p, &n), -EBADMSG);
	b = lease_pack_grants(grants, 2, buf);
	cr_assert_eq(lease_unpack_grants(&b, &g, &n), 0);
	cr_assert(n == 2 && g[1].fs == 3 && g[1].epoch == 4);
	b.len = (CONFIG_FS_MAX + 1) * LEASE_GRANT_LEN;
	cr_assert_eq(lease_unpack_grants(&b, &g, &n), -EBADMSG, "too many");
	free(p);
	free(g);
}

Test(lease, a_member_that_is_not_in_sync_is_never_promoted)
{
	_cleanup_bench_ struct bench b = { 0 };
	struct wire_u32s one = { 1, { 1 } };

	setup(&b, 3);
	cr_assert_eq(APPLY(&b, fs_change, 1, 2, 1, one, 0), 0);
	run(&b, 5000, N2 | N3);
	cr_assert_eq(b.c->fs[0].server, 1);
	cr_assert_eq(b.c->fs[0].epoch, 3, "unavailable");
	run(&b, 500, N1 | N2 | N3);
	cr_assert_eq(beat(&b, 1), 1, "and back with its only copy");
}

Test(lease, a_new_leader_waits_for_the_leases_of_the_old_one)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	run(&b, 600, N2 | N3);
	cr_assert_eq(b.c->fs[0].server, 1, "the old leader may have answered node 1 just before");
	cr_assert_eq(state_of(&b, 1), NODE_UP);
	run(&b, 50, N2 | N3);
	cr_assert_eq(b.c->fs[0].server, 2);
}

Test(lease, no_grant_while_a_promotion_is_under_way)
{
	_cleanup_bench_ struct bench b = { 0 };
	struct wire_writer cmd;

	setup(&b, 3);
	run(&b, 600, N2 | N3);
	b.hold = true;
	tick(&b);
	cr_assert_geq(b.out.nr_proposals, 1);
	cmd = b.out.proposals[0];
	cr_assert_eq(config_cmd_type(cmd.buf, cmd.len), CMD_fs_change);
	b.out.proposals[0] = (struct wire_writer){ 0 };
	cr_assert_eq(beat(&b, 1), 0, "server 1 is back, but its successor is in the log");
	b.now += 50;
	tick(&b);
	for (size_t i = 0; i < b.out.nr_proposals; i++)
		cr_assert_neq(config_cmd_type(b.out.proposals[i].buf, b.out.proposals[i].len), CMD_fs_change);
	cr_assert_eq(config_apply(b.c, cmd.buf, cmd.len, ++b.index), 0);
	cr_assert_eq(beat(&b, 1), 0);
	cr_assert_eq(beat(&b, 2), 1);
	wire_writer_release(&cmd);
}

Test(lease, a_leader_that_stood_still_calls_nobody_dead_and_grants_nothing_at_first)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	run(&b, 1000, N1 | N2 | N3);
	b.now += 5000;
	cr_assert_eq(beat(&b, 1), 0);
	tick(&b);
	cr_assert_eq(b.c->fs[0].epoch, 2);
	cr_assert_eq(state_of(&b, 2), NODE_UP);
	run(&b, 300, N1 | N2 | N3);
	cr_assert_eq(beat(&b, 1), 1);
}

Test(lease, a_server_that_says_goodbye_is_replaced_at_once)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	run(&b, 1000, N1 | N2 | N3);
	step(&b, &(struct lease_event){ LEASE_HEARTBEAT, .sure = true, .node = 1, .leaving = true });
	cr_assert_eq(b.out.nr_grants, 0);
	tick(&b);
	cr_assert_eq(b.c->fs[0].server, 2);
	cr_assert_eq(state_of(&b, 1), NODE_GOINGDOWN);
	run(&b, 200, N2 | N3);
	cr_assert_eq(state_of(&b, 1), NODE_DOWN);
}

Test(lease, states_follow_a_joining_node)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 1);
	add_nodes(&b, 1, NODE_NEVERUP);
	run(&b, 2000, N1);
	cr_assert_eq(state_of(&b, 2), NODE_NEVERUP, "never heard is not dead");
	beat(&b, 2);
	tick(&b);
	cr_assert_eq(state_of(&b, 2), NODE_COMINGUP);
	run(&b, 200, N1 | N2);
	cr_assert_eq(state_of(&b, 2), NODE_UP);
}

Test(lease, the_wanted_server_gets_a_copy_beyond_three_and_one_leaves_afterwards)
{
	_cleanup_bench_ struct bench b = { 0 };
	struct wire_u32s four = { 4, { 1, 2, 3, 4 } };
	const struct config_fs *fs;

	setup(&b, 4);
	fs = &b.c->fs[0];
	cr_assert_eq(APPLY(&b, fs_want, 1, 2, 4), 0);
	run(&b, 1000, N1 | N2 | N3);
	cr_assert_not(config_fs_is_member(fs, 4), "it is down");
	run(&b, 2000, N1 | N2 | N3 | N4);
	cr_assert(config_fs_is_member(fs, 4) && fs->nr_members == 4);
	/* In sync, and then the server: what cfsd proposes. */
	cr_assert_eq(APPLY(&b, fs_change, 1, fs->epoch, 1, four, 0), 0);
	run(&b, 1000, N1 | N2 | N3 | N4);
	cr_assert_eq(fs->nr_members, 4, "not before the wish is fulfilled");
	cr_assert_eq(APPLY(&b, fs_change, 1, fs->epoch, 4, four, 0), 0);
	run(&b, 2000, N1 | N2 | N3 | N4);
	cr_assert(fs->nr_members == 3 && fs->nr_in_sync == 3 && fs->server == 4 && !fs->want);
	cr_assert(config_fs_in_sync(fs, 4));
}

Test(lease, a_copy_too_many_stays_until_three_others_are_in_sync)
{
	_cleanup_bench_ struct bench b = { 0 };
	struct wire_u32s four = { 4, { 1, 2, 3, 4 } }, two = { 2, { 1, 4 } };
	const struct config_fs *fs;

	setup(&b, 4);
	fs = &b.c->fs[0];
	cr_assert_eq(APPLY(&b, fs_set_members, 1, 2, four), 0);
	cr_assert_eq(APPLY(&b, fs_change, 1, 2, 1, two, 0), 0);
	run(&b, 2000, N1 | N2 | N4);
	cr_assert_eq(fs->nr_members, 3);
	cr_assert(config_fs_is_member(fs, 2) && config_fs_is_member(fs, 4), "the dead one went");
	cr_assert_eq(fs->nr_in_sync, 2);
}

Test(lease, nodes_become_members_up_to_three_copies)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 1);
	add_nodes(&b, 4, NODE_UP);
	run(&b, 3000, N1 | N3 | N4 | N5);
	cr_assert_eq(b.c->fs[0].nr_members, 3);
	cr_assert(config_fs_is_member(&b.c->fs[0], 3) && config_fs_is_member(&b.c->fs[0], 4), "the living ones");
	cr_assert_eq(b.c->fs[0].nr_in_sync, 1, "they pull themselves into sync");
	cr_assert_eq(b.c->fs[0].epoch, 2, "clients are not disturbed");
}

static void expect_voters(struct bench *b, size_t nr, const uint32_t *ids)
{
	tick(b);
	cr_assert_eq(b->out.nr_voters, nr, "%zu", b->out.nr_voters);
	for (size_t i = 0; i < nr; i++)
		cr_assert_eq(b->out.voters[i], ids[i]);
	lease_actions_release(&b->out);
}

Test(lease, the_number_of_voters_is_odd)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 2);
	run(&b, 200, N1 | N2);
	expect_voters(&b, 1, (uint32_t[]){ 1 });
	add_nodes(&b, 1, NODE_UP);
	run(&b, 200, N1 | N2 | N3);
	expect_voters(&b, 3, (uint32_t[]){ 1, 2, 3 });
	b.voters[1] = 2; /* half way there */
	b.nr_voters = 2;
	expect_voters(&b, 3, (uint32_t[]){ 1, 2, 3 });
	cr_assert(b.c->nodes[1].voter, "the configuration says so");
	add_nodes(&b, 1, NODE_UP);
	b.voters[2] = 3;
	b.nr_voters = 3;
	run(&b, 200, N1 | N2 | N3 | N4);
	expect_voters(&b, 3, (uint32_t[]){ 1, 2, 3 });
	add_nodes(&b, 1, NODE_UP);
	run(&b, 200, N1 | N2 | N3 | N4 | N5);
	expect_voters(&b, 5, (uint32_t[]){ 1, 2, 3, 4, 5 });
}

Test(lease, a_voter_dead_for_long_is_replaced_when_there_is_another_node)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 4);
	memcpy(b.voters, (uint32_t[]){ 1, 2, 3 }, 12);
	b.nr_voters = 3;
	run(&b, 20000, N1 | N2 | N4);
	expect_voters(&b, 3, (uint32_t[]){ 1, 2, 3 });
	run(&b, 12000, N1 | N2 | N4);
	expect_voters(&b, 3, (uint32_t[]){ 1, 2, 4 });
}

Test(lease, a_node_that_the_leader_cannot_connect_to_is_passed_over)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	b.firewalled = 3;
	run(&b, 200, N1 | N2 | N3);
	expect_voters(&b, 1, (uint32_t[]){ 1 });
	add_nodes(&b, 1, NODE_UP);
	run(&b, 200, N1 | N2 | N3 | N4);
	expect_voters(&b, 3, (uint32_t[]){ 1, 2, 4 });
	memcpy(b.voters, (uint32_t[]){ 1, 2, 4 }, 12);
	b.nr_voters = 3;
	run(&b, 32000, N1 | N3 | N4);
	expect_voters(&b, 3, (uint32_t[]){ 1, 2, 4 });
	b.firewalled = 0;
	expect_voters(&b, 3, (uint32_t[]){ 1, 3, 4 });
}

static void remove_node(struct bench *b, uint32_t id)
{
	struct config_node *n = (struct config_node *)config_node_by_id(b->c, id);

	memmove(n, n + 1, (size_t)(&b->c->nodes[b->c->nr_nodes--] - (n + 1)) * sizeof(*n));
}

Test(lease, a_removed_voter_is_replaced_by_another_node)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 4);
	memcpy(b.voters, (uint32_t[]){ 1, 2, 3 }, 12);
	b.nr_voters = 3;
	run(&b, 2000, N1 | N2 | N4);
	remove_node(&b, 3);
	expect_voters(&b, 3, (uint32_t[]){ 1, 2, 4 });
}

Test(lease, without_another_node_a_removed_voter_goes_first_and_a_living_one_after_it)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	memcpy(b.voters, (uint32_t[]){ 1, 2, 3 }, 12);
	b.nr_voters = 3;
	run(&b, 2000, N1 | N2);
	remove_node(&b, 3);
	expect_voters(&b, 2, (uint32_t[]){ 1, 2 });
	b.nr_voters = 2;
	expect_voters(&b, 1, (uint32_t[]){ 1 });
}

Test(lease, of_two_that_could_go_the_dead_one_goes)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 5);
	memcpy(b.voters, (uint32_t[]){ 1, 2, 3, 4, 5 }, 20);
	b.nr_voters = 5;
	run(&b, 2000, N1 | N3 | N4);
	remove_node(&b, 5);
	expect_voters(&b, 4, (uint32_t[]){ 1, 2, 3, 4 });
	b.nr_voters = 4;
	expect_voters(&b, 3, (uint32_t[]){ 1, 3, 4 });
}

/* Node ID says goodbye. */
static void say_goodbye(struct bench *b, uint32_t id)
{
	step(b, &(struct lease_event){ LEASE_HEARTBEAT, .sure = true, .node = id, .leaving = true });
}

Test(lease, the_only_voter_that_ends_is_replaced_by_a_node_that_is_up)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 2);
	run(&b, 200, N1 | N2);
	say_goodbye(&b, 1);
	expect_voters(&b, 1, (uint32_t[]){ 2 });
	b.voters[1] = 2; /* half way there: the leader that ends goes, not the other one */
	b.nr_voters = 2;
	expect_voters(&b, 1, (uint32_t[]){ 2 });
	say_goodbye(&b, 2);
	expect_voters(&b, 1, (uint32_t[]){ 1 });
	b.nr_voters = 1;
	expect_voters(&b, 1, (uint32_t[]){ 1 });
}

Test(lease, the_vote_stays_with_the_only_copy)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 2);
	cr_assert_eq(APPLY(&b, fs_change, 1, 2, 1, { 1, { 1 } }, 0), 0);
	run(&b, 200, N1 | N2);
	say_goodbye(&b, 1);
	expect_voters(&b, 1, (uint32_t[]){ 1 });
}

Test(lease, of_several_voters_one_may_end_and_keep_its_vote)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 4);
	memcpy(b.voters, (uint32_t[]){ 1, 2, 3 }, 12);
	b.nr_voters = 3;
	run(&b, 200, N1 | N2 | N3 | N4);
	say_goodbye(&b, 1);
	expect_voters(&b, 3, (uint32_t[]){ 1, 2, 3 });
}

/* ---- the node's side ---- */

static void grant(struct lease_node *n, uint64_t sent, uint64_t epoch)
{
	lease_node_granted(n, sent, &(struct lease_grant){ 1, epoch }, 1);
}

Test(lease, a_lease_counts_from_when_the_heartbeat_was_sent)
{
	_cleanup_bench_ struct bench b = { 0 };
	_cleanup_node_ struct lease_node n = { 0 };

	setup(&b, 3);
	lease_node_init(&n, 1, &times);
	cr_assert_not(lease_node_valid(&n, b.c, 1, 2, 0));
	grant(&n, 1000, 2);
	cr_assert(lease_node_valid(&n, b.c, 1, 2, 999 + TIME_SERVE_MS));
	cr_assert_not(lease_node_valid(&n, b.c, 1, 2, 1000 + TIME_SERVE_MS));
	cr_assert_not(lease_node_valid(&n, b.c, 1, 1, 1200), "an old epoch");
	cr_assert_not(lease_node_valid(&n, b.c, 1, 3, 1200), "an epoch not seen yet");
	cr_assert_not(lease_node_valid(&n, b.c, 2, 1, 1200), "no such filesystem");
	grant(&n, 900, 2);
	cr_assert(lease_node_valid(&n, b.c, 1, 2, 999 + TIME_SERVE_MS), "a late answer does not shorten it");
	lease_node_drop(&n);
	cr_assert_not(lease_node_valid(&n, b.c, 1, 2, 1001));
}

Test(lease, only_the_recorded_server_may_use_it)
{
	_cleanup_bench_ struct bench b = { 0 };
	_cleanup_node_ struct lease_node n = { 0 };

	setup(&b, 3);
	lease_node_init(&n, 2, &times);
	grant(&n, 1000, 2);
	cr_assert_not(lease_node_valid(&n, b.c, 1, 2, 1100));
}

Test(lease, it_survives_a_change_of_the_in_sync_set_on_both_sides_of_the_news)
{
	_cleanup_bench_ struct bench b = { 0 };
	_cleanup_node_ struct lease_node n = { 0 };
	struct wire_u32s two = { 2, { 1, 2 } };

	setup(&b, 3);
	lease_node_init(&n, 1, &times);
	grant(&n, 1000, 2);
	cr_assert_eq(lease_node_news(&n, b.c, 1100), 1);
	grant(&n, 1100, 3); /* the leader has applied the change, the news is not here yet */
	cr_assert(lease_node_valid(&n, b.c, 1, 2, 1200));
	cr_assert_not(lease_node_valid(&n, b.c, 1, 2, 1050 + TIME_SERVE_MS), "a grant at epoch 3 is none at epoch 2");
	cr_assert_eq(APPLY(&b, fs_change, 1, 2, 1, two, 0), 0);
	cr_assert(lease_node_valid(&n, b.c, 1, 3, 1050 + TIME_SERVE_MS));
	cr_assert_not(lease_node_valid(&n, b.c, 1, 2, 1050 + TIME_SERVE_MS));
	cr_assert_eq(lease_node_news(&n, b.c, 1050 + TIME_SERVE_MS), 0);
	cr_assert_eq(APPLY(&b, fs_change, 1, 3, 1, two, 0), 0);
	cr_assert(lease_node_valid(&n, b.c, 1, 4, 1050 + TIME_SERVE_MS), "the news came before a grant at the new epoch");
	grant(&n, 1000 + TIME_SERVE_MS, 4);
	grant(&n, 1100 + TIME_SERVE_MS, 5);
	cr_assert(lease_node_valid(&n, b.c, 1, 4, 1080 + TIME_SERVE_MS));
}

Test(lease, the_begin_and_the_end_of_a_lease_are_told_once)
{
	_cleanup_bench_ struct bench b = { 0 };
	_cleanup_node_ struct lease_node n = { 0 };
	struct wire_u32s two = { 2, { 2, 3 } };

	setup(&b, 3);
	lease_node_init(&n, 1, &times);
	grant(&n, 1000, 2);
	cr_assert_eq(lease_node_news(&n, b.c, 1000), 1);
	cr_assert_eq(lease_node_news(&n, b.c, 1500), 1);
	cr_assert_eq(lease_node_news(&n, b.c, 1501), 0);
	grant(&n, 2000, 2);
	cr_assert_eq(lease_node_news(&n, b.c, 2000), 1);
	cr_assert_eq(APPLY(&b, fs_change, 1, 2, 2, two, 0), 0);
	cr_assert_eq(lease_node_news(&n, b.c, 2001), 1, "another is the server now");
}

/* The promise of both sides together: never two servers that both may serve. */
Test(lease, leader_and_server_agree_at_every_moment)
{
	_cleanup_bench_ struct bench b = { 0 };
	_cleanup_node_ struct lease_node n1 = { 0 }, n2 = { 0 };
	uint64_t last_valid_1 = 0, first_valid_2 = 0;

	setup(&b, 3);
	lease_node_init(&n1, 1, &times);
	lease_node_init(&n2, 2, &times);
	for (uint64_t end = b.now + 5000; b.now < end; b.now += 10) {
		if (b.now < 12000 && b.now % 100 == 0 && beat(&b, 1)) /* then node 1 is cut off, at work */
			lease_node_granted(&n1, b.now, b.out.grants, b.out.nr_grants);
		if (b.now % 100 == 0 && beat(&b, 2))
			lease_node_granted(&n2, b.now, b.out.grants, b.out.nr_grants);
		tick(&b);
		/* node 1 knows the old record only */
		if (b.c->fs[0].epoch == 2 ? lease_node_valid(&n1, b.c, 1, 2, b.now) : b.now < n1.held[0].until_ms)
			last_valid_1 = b.now;
		if (!first_valid_2 && lease_node_valid(&n2, b.c, 1, 3, b.now))
			first_valid_2 = b.now;
	}
	cr_assert_gt(first_valid_2, last_valid_1);
	cr_assert_leq(first_valid_2, 11900 + 600 + 110, "and not later than need be");
}

/* ---- a server whose process has exited ---- */

static void prove_exit(struct bench *b, uint32_t node, uint64_t asked_ms)
{
	step(b, &(struct lease_event){ LEASE_EXITED, .node = node, .asked_ms = asked_ms });
}

/* Steps of 10 ms, each with a heartbeat of the nodes of MASK. Returns the time until node 1 is replaced. */
static uint64_t ms_to_takeover(struct bench *b, unsigned mask)
{
	uint64_t began = b->now;

	while (b->c->fs[0].server == 1 && b->now < began + 2000) {
		b->now += 10;
		for (uint32_t id = 1; id <= 3; id++)
			if (mask & 1u << id)
				beat_at(b, id, id);
		tick(b);
	}
	return b->now - began;
}

/* Node 1 has just had a heartbeat answered, 10 ms ago. */
static void setup_served(struct bench *b)
{
	setup(b, 3);
	run(b, 1000, N1 | N2 | N3);
	beat(b, 2);
	beat(b, 3);
	cr_assert_eq(beat(b, 1), 1);
	b->now += 10;
}

Test(lease, an_exited_server_is_replaced_when_the_caches_have_expired)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup_served(&b);
	prove_exit(&b, 1, b.now);
	cr_assert_eq(ms_to_takeover(&b, N2 | N3), TIME_MARGIN_MS);
	cr_assert_eq(b.c->fs[0].server, 3, "the longest log");
	cr_assert_eq(b.c->fs[0].nr_in_sync, 2);
	cr_assert_eq(state_of(&b, 1), NODE_UP, "the node's state waits for its heartbeats to be missed");
}

Test(lease, a_proof_from_before_the_last_grant_does_not_count)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup_served(&b);
	prove_exit(&b, 1, b.now - 10);
	cr_assert_eq(ms_to_takeover(&b, N2 | N3), 590);
}

Test(lease, a_new_daemon_voids_the_proof)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup_served(&b);
	prove_exit(&b, 1, b.now);
	b.now += 50;
	cr_assert_eq(beat(&b, 1), 1);
	cr_assert_eq(ms_to_takeover(&b, N2 | N3), 600);
}

Test(lease, a_proof_does_not_count_while_the_last_leader_may_grant)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup(&b, 3);
	b.now += TIME_MARGIN_MS;
	prove_exit(&b, 1, b.now);
	cr_assert_eq(ms_to_takeover(&b, N2 | N3), 500);
}

Test(lease, the_exit_of_the_last_leader_counts_from_before_the_election)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup_served(&b);
	step(&b, &(struct lease_event){ LEASE_LEAD, .node = 1, .exited_ms = b.now - 30 });
	cr_assert_eq(ms_to_takeover(&b, N2 | N3), TIME_MARGIN_MS - 30);
}

Test(lease, an_early_takeover_waits_for_the_last_position_of_every_member)
{
	_cleanup_bench_ struct bench b = { 0 };

	setup_served(&b);
	beat(&b, 3);
	prove_exit(&b, 1, b.now);
	run(&b, 10, 0);
	cr_assert_eq(ms_to_takeover(&b, N2), 540, "until node 3 counts as dead");
	cr_assert_eq(b.c->fs[0].server, 2);
}
