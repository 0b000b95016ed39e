/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What goes wrong in one machine: its disk, its clock, a connection, a process in the middle of its work. Each kind is a row of
 * mishaps[]. A seed has some of those that its scenario allows, and each of them strikes again and again during the storm.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"
#include "fuse/delegation/reapply.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

enum { FIRST_MS = 1500, OFTEN = 4 };

static uint64_t between(struct run *r, uint64_t lo, uint64_t hi)
{
	return world_between(&r->sim.world, lo, hi);
}

/* The server more often than each of the others. */
static struct node *some_node(struct run *r)
{
	return between(r, 0, 3) ? r->nodes[between(r, 0, SIM_NODES - 1)] : node_server(r);
}

static struct machine *some_machine(struct run *r)
{
	return r->machines[between(r, 0, r->scenario.nr_machines - 1)];
}

static struct process *some_daemon(struct run *r)
{
	return between(r, 0, 1) ? &some_node(r)->p : &some_machine(r)->daemon;
}

/* ---- disks ---- */

static void slow_disk(struct run *r)
{
	struct disk *d = some_node(r)->disk;
	uint64_t ms = between(r, 1, between(r, 0, 3) ? 700 : 6000);

	d->stuck = between(r, 0, 1) ? DISK_SYNC : DISK_SYNC | DISK_WRITE | DISK_READ;
	d->stuck_until = d->w->now + ms * MS;
	world_log(d->w, d->node, "disk: %s for %llu ms", d->stuck == DISK_SYNC ? "no syncs" : "stuck", (unsigned long long)ms);
}

static void make_room(void *arg)
{
	struct disk *d = arg;

	if (d->foreign)
		world_log(d->w, d->node, "disk: there is room again");
	d->foreign = 0;
}

/* Somebody else takes all but a few pages, or all but about the reserve that cfsd leaves alone. */
static void fill_disk(struct run *r)
{
	struct disk *d = some_node(r)->disk;
	uint64_t left = between(r, 0, 1) ? between(r, 0, 8) : DISK_PAGES / 20 + between(r, 0, 200);

	d->foreign = DISK_PAGES - d->used - left;
	world_log(d->w, d->node, "disk: %llu pages are left", (unsigned long long)left);
	world_after(d->w, 0, between(r, 10 * MS, 2000 * MS), make_room, d, NULL);
}

static void fail_disk(struct run *r)
{
	static const char *const places[] = { "/data", "/meta", "/cluster", "" };
	struct disk *d = some_node(r)->disk;

	d->fails = (unsigned)between(r, 1, DISK_READ | DISK_WRITE | DISK_SYNC);
	d->fails_after = (unsigned)between(r, 0, 6); /* or it would always be the first write of a record */
	d->fails_in = places[between(r, 0, ARRAY_LEN(places) - 1)];
}

/* ---- processes that end between two of their system calls ---- */

static void end_node(void *arg)
{
	struct node *n = arg;
	uint64_t down_us = between(n->run, 1 * MS, between(n->run, 0, 1) ? 30 * MS : 1500 * MS);

	/* Now and then the next one gets no further than into mending what this one has left. */
	n->next_steps = between(n->run, 0, 2) ? 0 : (unsigned)between(n->run, 1, 60);
	/* A server that is only killed may come back ahead of the others, as the one replica in sync. */
	if (n->run->scenario.power && (n->run->scenario.rots || between(n->run, 0, 1)))
		node_lose_power(n, down_us);
	else
		node_kill(n, down_us);
}

static void doom_node(struct run *r)
{
	struct node *n = r->scenario.rots ? rot_some_node(r) : some_node(r);

	n->p.doom = (struct doom){ (unsigned)between(r, 1, 30), end_node, n };
}

static void end_mount(void *arg)
{
	struct machine *m = arg;

	machine_kill_daemon(m, between(m->run, 1 * MS, between(m->run, 0, 3) ? 30 * MS : 2000 * MS));
}

static void doom_mount(struct run *r)
{
	struct machine *m = some_machine(r);

	m->daemon.doom = (struct doom){ (unsigned)between(r, 1, 30), end_mount, m };
}

/* Chance would hardly hit the few milliseconds in which a mount repeats the changes that a fence has cut off. */
WRAPS(reapply_new);
struct reapply *__wrap_reapply_new(struct fstree *t, void (*ended)(struct fstree *t))
{
	struct machine *m = (struct machine *)((char *)t->m - offsetof(struct machine, mount));
	struct run *r = m->run;
	const uint64_t fate = r->over ? UINT64_MAX : between(r, 0, 3);

	r->has_doomed_mount |= fate == 0;
	if (fate == 0)
		m->daemon.doom = (struct doom){ (unsigned)between(r, 1, 60), end_mount, m };
	else if (fate == 1)
		links_tear_later(r->links, m->daemon.proc, (unsigned)between(r, 1, 20));
	return __real_reapply_new(t, ended);
}

/* ---- clocks and connections ---- */

static void set_clock(struct run *r)
{
	struct process *p = some_daemon(r);
	uint64_t most_s = between(r, 0, 1) ? 5 : 3 * 86400;

	p->wall_error_us = (int64_t)between(r, 0, 2 * most_s * 1000000) - (int64_t)most_s * 1000000;
	world_log(p->w, p->proc, "the wall clock is wrong by %lld ms now", (long long)(p->wall_error_us / 1000));
}

static void tear_connection(struct run *r)
{
	links_tear_later(r->links, some_daemon(r)->proc, (unsigned)between(r, 1, 10));
}

static void lose_site_quorum(struct run *r)
{
	struct node *n = some_node(r);
	uint64_t ms = between(r, 1, between(r, 0, 1) ? 800 : 3000);

	n->inquorate_until = r->sim.world.now + ms * MS;
	world_log(&r->sim.world, n->p.proc, "corosync has no quorum for %llu ms", (unsigned long long)ms);
}

/* ---- which and when ---- */

#define IF(flag) offsetof(struct scenario, flag)
#define ALWAYS SIZE_MAX

static const struct mishap {
	const char *name;
	size_t allowed;	  /* by this flag of the scenario */
	unsigned percent; /* of the seeds that allow it */
	unsigned most_ms; /* between two strikes */
	void (*strike)(struct run *r);
} mishaps[] = {
	{ "slow-disk", IF(freezes), 50, 4000, slow_disk },
	{ "full-disk", IF(full), 100, 5000, fill_disk },
	{ "failing-disk", IF(disks), 70, 4000, fail_disk },
	{ "node-dies-at-work", IF(kills), 50, 4000, doom_node },
	{ "mount-dies-at-work", IF(crashes), 100, 2000, doom_mount },
	{ "clock-jumps", ALWAYS, 30, 2000, set_clock },
	{ "torn-connection", IF(cuts), 70, 1000, tear_connection },
	{ "inquorate", IF(corosync), 100, 4000, lose_site_quorum },
	{ "bit-rot", IF(rots), 100, 200, rot_flip_bit },
	{ "restored-state-dir", IF(restores), 100, 400, restore_node },
	{ "comeback", IF(comebacks), 100, 2000, shards_come_back },
};

struct series {
	struct run *run;
	const struct mishap *kind;
	uint64_t most_us;
};

static void strike(void *arg)
{
	struct series *s = arg;

	if (s->run->over)
		return;
	s->kind->strike(s->run);
	world_after(&s->run->sim.world, 0, between(s->run, 1, s->most_us), strike, s, NULL);
}

void mishaps_start(struct run *r)
{
	for (const struct mishap *m = mishaps; m < mishaps + ARRAY_LEN(mishaps); m++) {
		bool allowed = m->allowed == ALWAYS || *(const bool *)((const char *)&r->scenario + m->allowed);
		bool named = r->scenario.mishap && !strcmp(r->scenario.mishap, m->name);
		struct series *s;

		if (!named && (!allowed || between(r, 1, 100) > m->percent))
			continue;
		s = malloc(sizeof(*s));
		assert(s);
		*s = (struct series){ r, m, m->most_ms * MS / (named ? OFTEN : 1) };
		world_log(&r->sim.world, 0, "mishap: %s", m->name);
		world_after(&r->sim.world, 0, FIRST_MS * MS + between(r, 0, s->most_us), strike, s, NULL);
	}
}

void mishaps_end(struct run *r)
{
	for (unsigned i = 0; i < SIM_NODES; i++) {
		struct node *n = r->nodes[i];

		n->p.doom.steps = n->next_steps = n->disk->fails = n->disk->stuck = 0;
		n->inquorate_until = 0;
		make_room(n->disk);
	}
	for (unsigned i = 0; i < r->scenario.nr_machines; i++)
		r->machines[i]->daemon.doom.steps = 0;
}
