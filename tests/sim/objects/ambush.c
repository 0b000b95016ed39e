/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The scenario `object-ambush`: faults in the short times between the steps of an object's life. */
#include "tests/sim/objects/objects.h"

enum { FIRST_MS = 1200, STALL_MS = 400, HURRY_MS = 15, BLACKOUT_US = 1500 };

/* Each seed runs in a process of its own. */
static enum object_step struck_at;
static uint64_t calm_until;

/* Chance would rarely keep the later step on all disks, and the earlier one on none. */
static void keep_only_last_step(const struct node *node)
{
	struct disk_file *own = node_replica_dir(node, SIM_FS);

	own->disk->loses_all = true;
	if (struck_at != STEP_DELETE) {
		disk_walk(disk_find(own, "meta"), disk_sync);
		return;
	}
	for (const struct disk_name *n = own->parent->names; n; n = n->next)
		if (n->file != own)
			disk_walk(n->file, disk_sync);
}

static void black_out(void *run)
{
	struct run *r = run;
	const bool is_worst = world_chance(&r->sim.world, 700000);

	for (unsigned i = 0; i < SIM_NODES && !r->over; i++) {
		if (is_worst)
			keep_only_last_step(r->nodes[i]);
		node_lose_power(r->nodes[i], world_between(&r->sim.world, 10 * MS, 100 * MS));
	}
}

/* Writes and a sweep meet an object that is stored, and has no row yet. */
static void stall_put(void *run)
{
	struct run *r = run;
	struct world *w = &r->sim.world;
	struct disk *d = r->nodes[world_between(w, 0, SIM_NODES - 1)]->disk;

	if (r->over)
		return;
	d->stuck = DISK_SYNC;
	d->stuck_until = calm_until = w->now + world_between(w, 1, STALL_MS) * MS;
	world_log(w, d->node, "disk: a put hangs");
	programs_burst(r, HURRY_MS * MS);
	settings_sweep_now(r);
}

void ambush_consider(struct run *r, enum object_step step)
{
	static const uint32_t chances_ppm[] = {
		[STEP_PUT] = 100000,	    [STEP_UPLOAD] = 500000, [STEP_ROW] = 30000,
		[STEP_WRITE_BACK] = 150000, [STEP_DELETE] = 150000,
	};
	struct world *w = &r->sim.world;

	if (!r->scenario.object_ambush || w->now < FIRST_MS * MS || w->now < calm_until ||
	    !run_is_whole(r) || !world_chance(w, chances_ppm[step]))
		return;
	struck_at = step;
	calm_until = w->now + BLACKOUT_US;
	if (step == STEP_PUT || step == STEP_UPLOAD)
		world_after(w, 0, 0, stall_put, r, NULL);
	else
		world_after(w, 0, world_between(w, 1, BLACKOUT_US), black_out, r, NULL);
}
