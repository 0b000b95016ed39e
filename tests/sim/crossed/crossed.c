/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/crossed/crossed.h"

#include "tests/sim/crossed/stage.h"
#include "tests/sim/objects/objects.h"

enum { START_MS = 5000, ACTIONS_BEFORE_BACKUP = 40, ACTIONS_AFTER_BACKUP = 30 };
enum { MOVING_MS = 600, RESTART_MS = 1500 };

/* Each seed runs in a process of its own. */
static struct stage stage;

void crossed_configure(struct run *r, struct config *c)
{
	const struct plan *p = &r->scenario.plan;
	struct config_fs *fs = &c->fs[0];

	fs->nr_members = fs->copies = (uint8_t)p->replicas;
	c->level = p->event == EVENT_UPGRADE ?
			   (uint8_t)world_between(&r->sim.world, LEVEL_FIRST, LEVEL_NEWEST - 1) :
			   LEVEL_NEWEST;
}

void crossed_mounted(struct machine *m)
{
	stage.mounted |= 1U << m->number;
	if (!m->number)
		workload_start(&stage.workload, m);
}

void crossed_note_object(struct known_object *o)
{
	volumes_note_object(&stage, o);
}

void crossed_note_move(uint64_t ino, uint64_t off, uint64_t end)
{
	struct tally_file *f = tally_find(stage.tally, ino);

	if (f)
		tally_move(stage.tally, f, (unsigned)(off / PIECE_BYTES),
			   (unsigned)((end - off) / PIECE_BYTES));
}

static bool has_started(const struct stage *s)
{
	return s->mounted && stage_is_settled(s);
}

/* A data volume gets too few keys for a table, but a start makes one of its log. */
static void fill_volumes(struct stage *s)
{
	settings_start(s->run);
	stage_pass(s, stage_between(s, 0, MOVING_MS));
	if (!plan_has(s->plan, DAMAGED_TABLE))
		return;
	for (uint32_t id = 1; id <= SIM_NODES; id++)
		node_kill(stage_node(s, id), MS);
	stage_pass(s, RESTART_MS);
	if (!stage_await(s, has_started, START_MS))
		sim_fail(&s->run->sim, "the cluster does not start again");
}

void crossed_run(struct run *r)
{
	struct stage *s = &stage;

	*s = (struct stage){ .run = r, .w = &r->sim.world, .plan = &r->scenario.plan };
	s->tally = s->workload.tally = tally_new(r);
	machine_start(r, 0);
	if (!stage_await(s, has_started, START_MS))
		sim_fail(&r->sim, "the cluster does not start");
	stage_work(s, ACTIONS_BEFORE_BACKUP);
	if (r->scenario.objects)
		fill_volumes(s);
	snapshot_take(s);
	disk_faults_back_up(s);
	stage_work(s, stage_between(s, ACTIONS_AFTER_BACKUP / 2, 2 * ACTIONS_AFTER_BACKUP));
	s->workload.wants_syncfs = !stage_between(s, 0, 2);
	stage_work(s, 1);
	if (r->sim.failed)
		return;
	event_play(s);
	disk_faults_end(s);
	verdict_reach(s);
}
