/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The events of the scenario `crossed`. Each lets the disk faults strike in its middle and at its
 * end. */
#include "cluster/config/config_rebuild.h"
#include "tests/sim/crossed/stage.h"
#include "tests/sim/os/console.h"

enum { PATIENCE_MS = 4000, REBUILD_AFTER_S = 1, REBUILD_DOWN_MS = 3500 };
/* Longer than a read or a recovery waits for a replica that is away. */
enum { LONG_ABSENCE_MS = 13000 };

static unsigned some_actions(struct stage *s)
{
	return stage_between(s, 4, 20);
}

/* The workload is in the middle of its actions when this returns. */
static void get_busy(struct stage *s)
{
	stage_allow_work(s, some_actions(s));
	stage_pass(s, stage_between(s, 0, 30));
}

/* A replica that no fault has struck, if there is one. */
static uint32_t pick_bystander(struct stage *s)
{
	unsigned members = s->tally->members;

	return stage_pick(s, members & ~s->struck ? members & ~s->struck : members);
}

static void take_out(struct stage *s, uint32_t id, unsigned down_ms)
{
	unsigned how = stage_between(s, 0, 2);

	s->absent |= NODE_BIT(id);
	if (!how)
		stage_stop_node(s, id, down_ms);
	else if (how == 1)
		node_kill(stage_node(s, id), down_ms * MS);
	else
		node_lose_power(stage_node(s, id), down_ms * MS);
}

/* ---- power ---- */

static void cut_power(struct stage *s, unsigned nodes)
{
	get_busy(s);
	disk_faults_strike(s, TIMING_MIDDLE);
	for (uint32_t id = 1; id <= SIM_NODES; id++)
		if (nodes & NODE_BIT(id))
			node_lose_power(stage_node(s, id),
					stage_between(s, 10, stage_between(s, 0, 3) ? 300 : 1500) *
						MS);
	stage_pass(s, stage_between(s, 0, 1) ? 0 : stage_between(s, 0, 1200));
	disk_faults_strike(s, TIMING_END);
}

static void power_one(struct stage *s)
{
	s->absent = NODE_BIT(stage_pick(s, s->tally->members));
	cut_power(s, s->absent);
}

static void power_all(struct stage *s)
{
	cut_power(s, ~0U);
}

/* ---- replicas that go and return ---- */

static void failover(struct stage *s)
{
	uint32_t primary = stage_primary(s);

	s->absent = NODE_BIT(primary);
	get_busy(s);
	disk_faults_strike(s, TIMING_MIDDLE);
	if (stage_between(s, 0, 3))
		node_kill(stage_node(s, primary), stage_between(s, 100, 1500) * MS);
	else
		stage_stop_node(s, primary, stage_between(s, 100, 1500));
	stage_pass(s, stage_between(s, 0, 900));
	disk_faults_strike(s, TIMING_END);
}

/* The filesystem goes on without a replica, which returns after the faults. */
static void behind(struct stage *s)
{
	take_out(s, pick_bystander(s),
		 stage_between(s, 0, 9) ? stage_between(s, 1500, 3000) : LONG_ABSENCE_MS);
	stage_work(s, some_actions(s));
	disk_faults_strike(s, TIMING_MIDDLE);
	stage_work(s, some_actions(s));
	disk_faults_strike(s, TIMING_END);
}

static bool is_copying(const struct stage *s)
{
	return s->run->nr_copies || s->plan->replicas == 1;
}

/* A replica that has lost power compares everything when it returns. */
static void resync(struct stage *s)
{
	uint32_t id = pick_bystander(s);

	s->absent = NODE_BIT(id);
	s->run->nr_copies = 0;
	node_lose_power(stage_node(s, id), stage_between(s, 700, 1200) * MS);
	stage_work(s, some_actions(s));
	disk_faults_strike(s, TIMING_MIDDLE);
	stage_await(s, is_copying, PATIENCE_MS);
	stage_allow_work(s, some_actions(s));
	stage_pass(s, stage_between(s, 0, 10));
	disk_faults_strike(s, TIMING_END);
}

/* Of some data volume. If its disk were emptied, that volume would wait for an administrator. */
static bool is_last_in_sync(const struct stage *s, uint32_t id)
{
	const struct config *c = s->run->config;

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (!fs->stripe && fs->nr_in_sync == 1 && fs->in_sync[0] == id)
			return true;
	return false;
}

/*
 * A node is down for longer than the cluster waits. Of two replicas, its own is rebuilt on the
 * third node. Of three, it returns with a new disk. A single replica can only be waited for.
 */
static void rebuild(struct stage *s)
{
	uint32_t id = pick_bystander(s);

	console_order(s->run, CMD_rebuild_after, &(struct cmd_rebuild_after){ REBUILD_AFTER_S });
	s->run->nr_copies = 0;
	take_out(s, id, REBUILD_DOWN_MS);
	stage_work(s, some_actions(s));
	disk_faults_strike(s, TIMING_MIDDLE);
	if (s->plan->replicas == SIM_NODES && !s->w->procs[id].up &&
	    !(s->tally->in_sync & NODE_BIT(id)) && !is_last_in_sync(s, id)) {
		world_log(s->w, id, "disk: fs/ is empty");
		restore_wipe(stage_node(s, id)->disk, "fs");
		durable_forget(stage_node(s, id)->dir, id, false);
		tally_wipe(s->tally, id);
		volumes_harm(s, id, 0, false);
	}
	stage_await(s, is_copying, PATIENCE_MS);
	stage_allow_work(s, some_actions(s));
	stage_pass(s, stage_between(s, 0, 10));
	disk_faults_strike(s, TIMING_END);
}

/* ---- an administrator's commands ---- */

/* A node without a replica gets one first, and another replica is dropped afterwards. */
static void move(struct stage *s)
{
	uint32_t target = stage_pick(s, (NODE_BIT(SIM_NODES + 1) - NODE_BIT(1)) &
						~NODE_BIT(stage_primary(s)));

	get_busy(s);
	console_call(s->run, target, MSG_fs_want, &(struct msg_fs_want_req){ SIM_FS, target }, NULL,
		     NULL);
	disk_faults_strike(s, TIMING_MIDDLE);
	stage_allow_work(s, some_actions(s));
	stage_pass(s, stage_between(s, 0, 300));
	disk_faults_strike(s, TIMING_END);
}

/* Each node is restarted in turn, and then the level is raised. */
static void upgrade(struct stage *s)
{
	uint32_t first = stage_between(s, 1, SIM_NODES);

	for (uint32_t i = 0; i < SIM_NODES; i++) {
		uint32_t id = (first + i) % SIM_NODES + 1;

		s->absent |= NODE_BIT(id);
		stage_stop_node(s, id, stage_between(s, 10, 100));
		stage_work(s, stage_between(s, 1, 6));
		if (i == 1)
			disk_faults_strike(s, TIMING_MIDDLE);
		stage_await(s, stage_is_settled, PATIENCE_MS);
	}
	stage_allow_work(s, some_actions(s));
	console_order(s->run, CMD_level_raise, &(struct cmd_level_raise){ LEVEL_NEWEST });
	stage_pass(s, stage_between(s, 0, 30));
	disk_faults_strike(s, TIMING_END);
}

void event_play(struct stage *s)
{
	static void (*const events[NR_EVENTS])(struct stage *s) = {
		[EVENT_POWER_ONE] = power_one, [EVENT_POWER_ALL] = power_all,
		[EVENT_FAILOVER] = failover,   [EVENT_BEHIND] = behind,
		[EVENT_RESYNC] = resync,       [EVENT_REBUILD] = rebuild,
		[EVENT_MOVE] = move,	       [EVENT_UPGRADE] = upgrade,
	};

	disk_faults_strike(s, TIMING_BEFORE);
	if (stage_between(s, 0, 1))
		stage_work(s, stage_between(s, 1, 6));
	world_log(s->w, 0, "crossed: the event begins");
	events[s->plan->event](s);
	stage_work(s, some_actions(s));
}
