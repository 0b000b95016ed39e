/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/crossed/stage.h"

#include "tests/sim/objects/objects.h"

enum { STEP_MS = 2, WORK_MS = 1200, STOP_MS = 5000 /* as in cfsd/main.c */ };

/* Each seed runs in a process of its own. */
static uint64_t down_after_stop_us[SIM_NODES + 1];

uint32_t stage_pick(struct stage *s, unsigned nodes)
{
	uint32_t id = stage_between(s, 0, 1) ? stage_primary(s) : 0;

	while (nodes && !(nodes & NODE_BIT(id)))
		id = stage_between(s, 1, SIM_NODES);
	return nodes ? id : 0;
}

bool stage_await(struct stage *s, bool (*is_reached)(const struct stage *s), unsigned ms)
{
	for (uint64_t until = s->w->now + ms * MS; !s->run->sim.failed;) {
		if (is_reached && is_reached(s))
			return true;
		if (s->w->now >= until)
			break;
		world_run(s->w, s->w->now + STEP_MS * MS);
		tally_follow(s->tally);
		volumes_follow(s);
		s->was_all_suspect |= !(s->tally->in_sync & ~s->suspect);
	}
	return false;
}

void stage_pass(struct stage *s, unsigned ms)
{
	stage_await(s, NULL, ms);
}

bool stage_is_idle(const struct stage *s)
{
	return s->workload.nr_done == s->workload.nr_allowed;
}

void stage_allow_work(struct stage *s, unsigned nr_actions)
{
	s->workload.nr_allowed += nr_actions;
}

void stage_work(struct stage *s, unsigned nr_actions)
{
	stage_allow_work(s, nr_actions);
	stage_await(s, stage_is_idle, WORK_MS);
}

bool stage_is_settled(const struct stage *s)
{
	const struct config_fs *fs = &s->run->config->fs[0];

	for (uint32_t id = 1; id <= SIM_NODES; id++)
		if (!stage_is_up(s, id) ||
		    (config_fs_is_member(fs, id) && !stage_node(s, id)->is_in_sync))
			return false;
	/* A surplus replica stays as long as any damage does. */
	if (fs->nr_members > s->plan->replicas && !s->tally->has_lost_last_copy)
		return false;
	return fs->nr_members >= s->plan->replicas && fs->nr_in_sync == fs->nr_members &&
	       objects_are_whole(s->run);
}

static void start_again(struct node *n)
{
	node_kill(n, down_after_stop_us[n->p.node_id]);
}

static void give_up_waiting(void *node)
{
	start_again(node);
}

void stage_stop_node(struct stage *s, uint32_t id, unsigned down_ms)
{
	if (!stage_is_up(s, id))
		return;
	world_log(s->w, id, "is to end");
	down_after_stop_us[id] = down_ms * MS;
	world_after(s->w, id, STOP_MS * MS, give_up_waiting, stage_node(s, id), NULL);
	node_stop(stage_node(s, id), start_again);
}
