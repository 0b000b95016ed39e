/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What strikes a simulated cluster, at times by seed. */
#include <stdlib.h>

#include "common/fault.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

enum { PATIENCE_MS = 5000 /* STOP_MS of cfsd/main.c */, CUT_MS = 2000, SLOW_MS = 40, HURRY_MS = 80 };

/* ---- who is to be struck when another node is to serve ---- */

void faults_prepare(struct run *r)
{
	struct world *w = &r->sim.world;

	if (!r->scenario.ambush)
		return;
	r->looker = r->machines[world_between(w, 0, r->scenario.nr_machines - 1)];
	r->learning = (r->scenario.ambush == AMBUSH_DEAF || r->scenario.ambush == AMBUSH_MOUNT) && world_chance(w, 600000);
	r->hurry_until = w->now + HURRY_MS * MS;
}

/* ---- daemons of nodes, and power ---- */

static void kill_node(struct node *n)
{
	node_kill(n, world_between(n->p.w, 10 * MS, 3000 * MS));
}

/* Of all nodes, or some. */
static void cut_power(struct run *r, bool all)
{
	struct world *w = &r->sim.world;

	for (unsigned i = 0; i < SIM_NODES; i++)
		if (all || world_chance(w, 500000))
			node_lose_power(r->nodes[i], world_between(w, 10 * MS, 3000 * MS));
}

/* cfsd/main.c leaves anyway then, for which a disk that was stuck is the only excuse. */
static void no_end(void *arg)
{
	struct node *n = arg;

	if (n->disk->stuck_until + PATIENCE_MS * MS < n->p.w->now)
		sim_fail(&n->run->sim, "%s does not end", n->name);
	kill_node(n);
}

static void stop_node(struct node *n)
{
	struct world *w = n->p.w;

	if (!w->procs[n->p.proc].up || n->ended)
		return;
	world_log(w, n->p.proc, "is to end");
	faults_prepare(n->run);
	world_after(w, n->p.proc, PATIENCE_MS * MS, no_end, n, NULL);
	node_stop(n, kill_node);
}

static void strike_nodes(void *arg)
{
	struct run *r = arg;
	struct world *w = &r->sim.world;

	if (r->over)
		return;
	if (r->scenario.power && world_chance(w, 300000))
		cut_power(r, world_chance(w, 500000));
	else if (!r->scenario.kills || (r->scenario.stops && world_chance(w, 500000)))
		stop_node(node_server(r));
	else
		kill_node(node_server(r));
	world_after(w, 0, world_between(w, 1000 * MS, 4000 * MS), strike_nodes, r, NULL);
}

/* ---- the network ---- */

void faults_heal(struct run *r)
{
	uint32_t n = SIM_NODES + r->scenario.nr_machines;

	for (uint32_t a = 1; a <= n; a++)
		for (uint32_t b = 1; b <= n; b++)
			links_cut(r->links, a, b, false);
	if (r->over)
		mishaps_end(r);
}

static void heal(void *arg)
{
	faults_heal(arg);
}

/* One is cut off from all but a friend, both ways or one. */
static void strike_network(void *arg)
{
	struct run *r = arg;
	struct world *w = &r->sim.world;
	uint32_t n = SIM_NODES + r->scenario.nr_machines;
	uint32_t who = (uint32_t)world_between(w, 1, n), friend = (uint32_t)world_between(w, 1, n);
	uint64_t ways = world_between(w, 1, 4);

	if (r->over) {
		heal(r);
		return;
	}
	world_log(w, who, "cut off from all but %u, ways %llu", friend, (unsigned long long)ways);
	for (uint32_t p = 1; p <= n; p++) {
		if (p == who || p == friend)
			continue;
		links_cut(r->links, who, p, ways != 1);
		links_cut(r->links, p, who, ways != 2);
	}
	world_after(w, 0, world_between(w, 50 * MS, 3000 * MS), heal, r, NULL);
	world_after(w, 0, world_between(w, 3000 * MS, 5000 * MS), strike_network, r, NULL);
}

/* ---- mount daemons stand still for a while: their programs go on ---- */

static void strike_mounts(void *arg)
{
	struct run *r = arg;
	struct world *w = &r->sim.world;
	struct machine *m = r->machines[world_between(w, 0, r->scenario.nr_machines - 1)];

	if (r->over)
		return;
	m->daemon.frozen_until = w->now + world_between(w, 50 * MS, 3000 * MS);
	world_log(w, m->daemon.proc, "stopped for %llu ms", (unsigned long long)((m->daemon.frozen_until - w->now) / MS));
	world_after(w, 0, world_between(w, 200 * MS, 3000 * MS), strike_mounts, r, NULL);
}

/* ---- disks: what is to be made durable by whoever serves ---- */

static void strike_disks(void *arg)
{
	struct run *r = arg;
	struct world *w = &r->sim.world;

	if (r->over)
		return;
	node_server(r)->disk->fails = DISK_SYNC;
	node_server(r)->disk->fails_in = "/fs/";
	faults_prepare(r);
	world_after(w, 0, world_between(w, 1000 * MS, 4000 * MS), strike_disks, r, NULL);
}

static void mend_disk(void *disk)
{
	struct disk *d = disk;

	d->fails = 0;
	d->fails_for_us = d->failing_until = 0;
}

/* While a further filesystem is being made. */
static void fail_first_copies(struct run *r)
{
	for (unsigned i = 0; i < SIM_NODES; i++) {
		struct disk *d = r->nodes[i]->disk;

		d->fails = (unsigned)world_between(d->w, 0, DISK_READ | DISK_WRITE | DISK_SYNC);
		d->fails_after = (unsigned)world_between(d->w, 0, 12);
		d->fails_in = "/fs/2";
		d->fails_for_us = world_between(d->w, 0, 1200 * MS);
		world_after(d->w, 0, 1400 * MS, mend_disk, d, NULL);
	}
}

/* ---- whoever takes part when the filesystem moves, at each of its steps ---- */

/* WHO hears no node any more but FRIEND; nor do they hear it, if BOTH. */
static void cut_ways(struct run *r, uint32_t who, uint32_t friend, bool both)
{
	for (uint32_t p = 1; p <= SIM_NODES; p++) {
		if (p == who || p == friend)
			continue;
		links_cut(r->links, p, who, true);
		if (both)
			links_cut(r->links, who, p, true);
	}
}

/* A mount is alone; the server may know at once. One that never answers makes it wait; late it is one that knows much. */
static void lose_mount(struct run *r, uint32_t source)
{
	uint64_t any = world_between(&r->sim.world, 0, r->scenario.nr_machines - 1);
	uint32_t who = (r->late || world_chance(&r->sim.world, 800000) ? r->looker : r->machines[any])->daemon.proc;

	cut_ways(r, who, 0, true);
	if (world_chance(&r->sim.world, 500000))
		links_tear(r->links, source, who);
}

/* What the server asks for is heard, and it never learns what became of it. Nor does a mount that hears nobody else. */
static void deafen(struct run *r, uint32_t source)
{
	cut_ways(r, source, 0, false);
	cut_ways(r, r->looker->daemon.proc, source, true);
}

/* One is slow to drop what it has. The looker has time to learn more. */
static void slow_mount(struct run *r)
{
	struct world *w = &r->sim.world;
	struct machine *m = r->machines[world_between(w, 0, r->scenario.nr_machines - 1)];

	if (m != r->looker)
		m->daemon.frozen_until = w->now + world_between(w, 5 * MS, 60 * MS);
}

static void kill_one(struct run *r, struct node *source)
{
	const struct config_fs *fs = &r->config->fs[0];

	kill_node(world_chance(&r->sim.world, 500000) ? source : r->nodes[(fs->want ? fs->want : fs->server) - 1]);
}

static void slow_down(struct run *r, uint32_t source)
{
	const struct config_fs *fs = &r->config->fs[0];

	if (fs->want && fs->want != source)
		links_cut(r->links, source, fs->want, true);
}

static void reach_mounts(void *arg)
{
	struct node *source = arg;

	for (unsigned i = 0; i < source->run->scenario.nr_machines; i++)
		links_cut(source->run->links, source->p.proc, SIM_CLIENT(i), false);
}

static void split(struct node *source)
{
	struct run *r = source->run;
	struct world *w = &r->sim.world;

	world_log(w, source->p.proc, "no node hears another");
	for (uint32_t p = 1; p <= SIM_NODES; p++)
		cut_ways(r, p, 0, false);
	for (unsigned i = 0; i < r->scenario.nr_machines; i++)
		links_cut(r->links, source->p.proc, SIM_CLIENT(i), true);
	r->hurry_until = w->now + HURRY_MS * MS;
	/* Its lease ends while it waits for the last ships to be committed. */
	world_after(w, 0, world_between(w, 300 * MS, 450 * MS), reach_mounts, source, NULL);
	world_after(w, 0, world_between(w, 500 * MS, 900 * MS), heal, r, NULL);
}

static void ambush(void *arg)
{
	struct node *source = arg;
	struct run *r = source->run;
	struct world *w = &r->sim.world;
	uint64_t ms = r->scenario.ambush == AMBUSH_SLOW ? SLOW_MS : CUT_MS;

	if (r->over)
		return;
	world_log(w, source->p.proc, "struck while another one is to serve: %u", r->scenario.ambush);
	/* Nothing is committed by who is deaf: what is under way would keep it from handing over. */
	r->learning &= r->scenario.ambush == AMBUSH_DEAF && !r->late;
	r->hurry_until = w->now + world_between(w, 50 * MS, 400 * MS);
	if (r->scenario.ambush == AMBUSH_KILL)
		kill_one(r, source);
	else if (r->scenario.ambush == AMBUSH_DEAF)
		deafen(r, source->p.proc);
	else if (r->scenario.ambush == AMBUSH_SLOW)
		slow_down(r, source->p.proc);
	else
		lose_mount(r, source->p.proc);
	world_after(w, 0, world_between(w, ms / 40 * MS, ms * MS), heal, r, NULL);
}

WRAPS(fault_hit);
int __wrap_fault_hit(enum fault_point point)
{
	struct node *n = (struct node *)os_self; /* only nodes come to these points; its process comes first */
	struct world *w = os_self ? os_self->w : NULL;

	if (!w)
		return __real_fault_hit(point);
	if (point < FAULT_fs_move_prepare || point > FAULT_fs_move_named || !n->run->scenario.ambush)
		return 0;
	if (point != FAULT_fs_move_asked) { /* that is while the move is prepared */
		n->run->late = point >= FAULT_fs_move_drain;
		n->run->learning &= point < FAULT_fs_move_switch;
	}
	if (point == FAULT_fs_move_recall && n->run->learning)
		slow_mount(n->run);
	if (n->run->scenario.ambush == AMBUSH_SPLIT) {
		if (point == FAULT_fs_move_recall && !n->run->over)
			split(n);
	} else if (world_chance(w, 300000)) {
		world_after(w, 0, world_between(w, 1, world_chance(w, 500000) ? 300 : 5 * MS), ambush, n, NULL);
	}
	return 0;
}

void faults_start(struct run *r)
{
	struct world *w = &r->sim.world;

	r->looker = r->machines[0];
	mishaps_start(r);
	if (r->scenario.kills || r->scenario.stops)
		world_after(w, 0, 1500 * MS, strike_nodes, r, NULL);
	if (r->scenario.cuts)
		world_after(w, 0, 1500 * MS, strike_network, r, NULL);
	if (r->scenario.freezes)
		world_after(w, 0, 1500 * MS, strike_mounts, r, NULL);
	if (r->scenario.disks)
		world_after(w, 0, 1500 * MS, strike_disks, r, NULL);
	if (r->scenario.disks && r->scenario.work == WORK_SPREAD)
		fail_first_copies(r);
}
