/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When programs run. Calls are what a seed costs, and most defects need two of them at once, or one at the moment of a fault. So
 * programs rest long, and all hurry together when something strikes, and in short bursts in between.
 */
#include <assert.h>
#include <stdlib.h>

#include "tests/sim/programs/program.h"

enum { HURRY_US = 4000, BURST_MS = 30, BURST_PPM = 4000 /* of ticks */, CALLS_AT_FIRST = 200, CALLS_PER_S = 70 };

struct programs {
	struct program v[PROGRAMS_MAX];
	unsigned nr, nr_running;
	uint64_t burst_until;
};

static bool is_struck(const struct program *p)
{
	return p->w->now < p->run->hurry_until && (!p->run->learning || p->run->looker == p->m);
}

static bool is_in_a_hurry(const struct program *p)
{
	return is_struck(p) || p->w->now < p->run->programs->burst_until || p->run->over;
}

bool program_only_looks(const struct program *p)
{
	/* An owner's changes do not wait. */
	if (p->run->scenario.work == WORK_OWNERS || p->run->scenario.work == WORK_TENANTS)
		return false;
	if (p->run->looker_changes && p->run->looker == p->m)
		return false;
	return p->run->all_look || ((is_struck(p) || p->w->now < p->run->looks_until) && p->run->looker == p->m);
}

/* Where something strikes all the time, a seed would cost many times as much as the others. */
static bool is_spendthrift(const struct program *p)
{
	return p->run->nr_calls > CALLS_AT_FIRST + p->w->now * CALLS_PER_S / (1000 * MS);
}

void program_rest(struct program *p)
{
	p->run->nr_calls++;
	if (world_chance(p->w, 30000))
		kernel_shrink(p->k);
	if (is_in_a_hurry(p)) {
		task_sleep(world_between(p->w, 10, is_spendthrift(p) ? 10 * HURRY_US : HURRY_US));
		return;
	}
	p->rests_until = p->w->now + world_between(p->w, 0, p->run->scenario.pause_us);
	p->resting = os_task;
	task_wait();
}

unsigned program_burst(struct program *p)
{
	return 1 + program_pick(p, is_in_a_hurry(p) ? 3 : 12);
}

void program_breathe(struct program *p)
{
	p->run->nr_calls++;
	task_sleep(world_between(p->w, 10, 600));
}

void programs_burst(struct run *r, uint64_t us)
{
	r->programs->burst_until = r->sim.world.now + us;
}

static void tick(void *arg)
{
	struct run *r = arg;
	struct world *w = &r->sim.world;

	if (w->now > r->hurry_until && world_chance(w, BURST_PPM))
		programs_burst(r, BURST_MS * MS);
	for (struct program *p = r->programs->v; p < r->programs->v + r->programs->nr; p++)
		if (p->resting && (p->rests_until <= w->now || is_in_a_hurry(p))) {
			task_wake(p->resting, world_between(w, 0, HURRY_US));
			p->resting = NULL;
		}
	if (!r->over)
		world_after(w, 0, HURRY_US, tick, r, NULL);
}

void programs_init(struct run *r)
{
	r->programs = calloc(1, sizeof(*r->programs));
	assert(r->programs);
	tick(r);
}

bool programs_are_over(const struct run *r)
{
	return r->programs->nr == 2 * r->scenario.nr_machines && !r->programs->nr_running;
}

static void program_main(void *arg)
{
	struct program *p = arg;

	task_set_tag(PROGRAM_FIRST_PID + p->number);
	p->main(p);
	p->run->programs->nr_running--;
}

void programs_start(struct machine *m)
{
	static void (*const mains[][2])(struct program *p) = {
		[WORK_FILES] = { use_files, use_files },    [WORK_NAMES] = { use_files, use_files },
		[WORK_CONTENTS] = { use_files, use_files }, [WORK_QUOTAS] = { use_quota, use_quota },
		[WORK_LOCKS] = { use_locks, use_locks },    [WORK_MAPPED] = { use_held_files, use_growing_files },
		[WORK_LOOKS] = { use_files, watch_name },   [WORK_OWNERS] = { use_homes, use_homes },
		[WORK_TENANTS] = { use_quota, use_quota },  [WORK_SPREAD] = { use_filesystems, use_filesystems },
	};
	struct programs *all = m->run->programs;

	for (unsigned i = 0; i < 2; i++) {
		struct program *p = &all->v[all->nr];

		assert(all->nr < PROGRAMS_MAX);
		*p = (struct program){
			.run = m->run, .m = m, .k = m->p.kernel, .w = m->p.w, .number = all->nr++, .main = mains[m->run->scenario.work][i]
		};
		if (p->main == watch_name && m->run->scenario.long_cache)
			p->main = watch_directory;
		all->nr_running++;
		task_start(&m->p, program_main, p);
	}
}
