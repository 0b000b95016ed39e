/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Plots: faults in an order that chance would rarely find. Each is a few steps, begins when all nodes are in sync, and is
 * played again until the run is over. A step waits for a state of the cluster, not for a time, so plots outlast changes of the product.
 */
#include "cfsd/core/session.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

enum { FIRST_MS = 1200, LOOK_MS = 2, PATIENCE_MS = 4000, EXILE_MS = 6500, EVICTION_MS = 1900, QUICK_MS = 300 };

/* Returns the milliseconds until the next step, or NOT_YET to be asked again. */
typedef int (*step_fn)(struct run *r);
enum { NOT_YET = -1, STEPS_MAX = 8 };

/* The parts as they were dealt when the plot began, by node number. */
static uint32_t server, standby, third;
static unsigned step, waited_ms;
static uint64_t doubts_until;
static step_fn at_yield; /* is taken at the very moment at which the server asks for another one to be named */

static int between(struct run *r, unsigned lo, unsigned hi)
{
	return (int)world_between(&r->sim.world, lo, hi);
}

static uint64_t down_us(struct run *r)
{
	return world_between(&r->sim.world, 10 * MS, 300 * MS);
}

static const struct config_fs *fs_of(const struct run *r)
{
	return &r->config->fs[0];
}

static int hurry(struct run *r, int ms)
{
	r->hurry_until = r->sim.world.now + (unsigned)ms * MS;
	return ms;
}

static void cut_both(struct run *r, uint32_t a, uint32_t b)
{
	links_cut(r->links, a, b, true);
	links_cut(r->links, b, a, true);
}

/* ---- steps ---- */

static int await_whole(struct run *r)
{
	return run_is_whole(r) ? 0 : NOT_YET;
}

static int deal(struct run *r)
{
	if (!run_is_whole(r))
		return NOT_YET;
	server = fs_of(r)->server;
	standby = (server + (uint32_t)between(r, 0, 1)) % SIM_NODES + 1;
	third = 1 + 2 + 3 - server - standby;
	r->looker = r->machines[between(r, 0, r->scenario.nr_machines - 1)];
	return 0;
}

static int work(struct run *r)
{
	return hurry(r, between(r, 20, 60));
}

static int heal(struct run *r)
{
	faults_heal(r);
	return 0;
}

/* What the server sends gets no further: its records, to one standby or both, or its answers. */
static int muffle_server(struct run *r)
{
	int how = between(r, 0, 3);

	links_cut(r->links, server, standby, how > 0);
	links_cut(r->links, server, third, how > 1);
	for (unsigned i = 0; !how && i < r->scenario.nr_machines; i++)
		links_cut(r->links, server, SIM_CLIENT(i), true);
	return work(r);
}

/* What it had sent is held up until another one serves. */
static int kill_server(struct run *r)
{
	node_kill(r->nodes[server - 1], 700 * MS + down_us(r));
	return 0;
}

static int await_successor(struct run *r)
{
	return fs_of(r)->server == server && !r->sim.world.procs[server].up ? NOT_YET : 0;
}

/* The looker comes late to the next server, with its open files and locks. */
static int delay_looker(struct run *r)
{
	cut_both(r, r->looker->daemon.proc, standby);
	cut_both(r, r->looker->daemon.proc, third);
	r->looks_until = r->sim.world.now + 1500 * MS;
	return 0;
}

static int go_on(struct run *r)
{
	return between(r, 200, 500);
}

/* Changes of the other mounts would reach the server and hold up its answers to the looker. */
static int maroon_server(struct run *r)
{
	for (uint32_t p = 1; p <= SIM_NODES + r->scenario.nr_machines; p++)
		if (p != server && p != r->looker->daemon.proc)
			cut_both(r, server, p);
	return 0;
}

/* Its lease must end all the same. */
static int set_clock_back(struct run *r)
{
	r->nodes[server - 1]->p.wall_error_us -= between(r, 0, 5000) * 1000;
	return 0;
}

static int keep_others_off(struct run *r)
{
	for (unsigned i = 0; i < r->scenario.nr_machines; i++)
		if (r->machines[i] != r->looker)
			links_cut(r->links, SIM_CLIENT(i), server, true);
	return work(r);
}

static int reset_server(struct run *r)
{
	links_tear(r->links, standby, server);
	links_tear(r->links, third, server);
	return 0;
}

/* The old lease would last at least 400 ms more. */
static int await_quick_successor(struct run *r)
{
	if (waited_ms > QUICK_MS)
		sim_fail(&r->sim, "no other node serves %d ms after the server's process has exited", QUICK_MS);
	hurry(r, 100);
	return fs_of(r)->server == server ? NOT_YET : 100;
}

static int await_other_server(struct run *r)
{
	return fs_of(r)->server == server ? NOT_YET : hurry(r, 150);
}

static int kill_standby(struct run *r)
{
	node_kill(r->nodes[standby - 1], 300 * MS + down_us(r));
	return 0;
}

static int shun_standby(struct run *r)
{
	cut_both(r, server, standby);
	return 0;
}

static int await_dropped(struct run *r)
{
	return config_fs_in_sync(fs_of(r), standby) && config_fs_in_sync(fs_of(r), server) ? NOT_YET : hurry(r, 100);
}

/* Where disks rot, a write meets damage, and the work ends when a replica has changed that block. */
static int work_until_exposed(struct run *r)
{
	if (!r->scenario.rots)
		return work(r);
	if (!waited_ms)
		rot_ambush_write(r->sim.world.now + (unsigned)between(r, 0, 40) * MS);
	hurry(r, 10);
	return rot_has_exposed_block(LOOK_MS) || waited_ms > 80 ? 0 : NOT_YET;
}

static int darken_others(struct run *r)
{
	node_lose_power(r->nodes[server - 1], down_us(r));
	node_lose_power(r->nodes[third - 1], down_us(r));
	return 0;
}

/* Any of the three becomes "the standby" and is cut off. Mostly the others have not noticed yet at the next step. */
static int cut_one_off(struct run *r)
{
	if (!between(r, 0, 3)) {
		uint32_t primary = server;

		server = standby;
		standby = primary;
	}
	cut_both(r, standby, server);
	cut_both(r, standby, third);
	return hurry(r, between(r, 5, between(r, 0, 2) ? 100 : 800));
}

static int maybe_kill_standby(struct run *r)
{
	return between(r, 0, 3) ? 0 : kill_standby(r);
}

static int darken_standby(struct run *r)
{
	node_lose_power(r->nodes[standby - 1], down_us(r));
	return 0;
}

static int await_standby_alone(struct run *r)
{
	return fs_of(r)->nr_in_sync == 1 || run_is_whole(r) ? 0 : NOT_YET;
}

/* Its memory outlasts it, so it has the only whole copy. */
static int kill_standby_for_long(struct run *r)
{
	node_kill(r->nodes[standby - 1], 1500 * MS + down_us(r));
	return 0;
}

static int exile_looker(struct run *r)
{
	for (uint32_t p = 1; p <= SIM_NODES; p++) {
		cut_both(r, r->looker->daemon.proc, p);
		links_tear(r->links, p, r->looker->daemon.proc);
	}
	r->looks_until = r->sim.world.now + EXILE_MS * MS;
	return EXILE_MS;
}

/* A connection of the server breaks while requests and answers are on their way. */
static int tear(struct run *r)
{
	uint32_t other = (uint32_t)between(r, 1, SIM_NODES + r->scenario.nr_machines);

	links_tear(r->links, other, server);
	return hurry(r, 10);
}

/* For a moment the server sends some requests away, as it does with those of a fenced mount, and goes on with the others. */
static int doubt_sessions(struct run *r)
{
	doubts_until = r->sim.world.now + 40 * MS;
	return hurry(r, between(r, 100, 200));
}

WRAPS(session_speaks);
bool __wrap_session_speaks(const struct sessions *s, uint64_t id, const void *conn)
{
	struct world *w = os_self->w;

	return !(w->now < doubts_until && world_chance(w, 300000)) && __real_session_speaks(s, id, conn);
}

static void start_again(struct node *n)
{
	node_kill(n, down_us(n->run));
}

/* One mount is slow to drop what it has, so the looker has time to learn more. No change is under way that would hold up answers. */
static int stop_server(struct run *r)
{
	r->machines[r->looker == r->machines[0]]->daemon.frozen_until = r->sim.world.now + (unsigned)between(r, 10, 40) * MS;
	r->all_look = true;
	hurry(r, 100);
	node_stop(r->nodes[server - 1], start_again);
	return 0;
}

/* What the server asks for is heard, and neither it nor the looker learns what became of it. */
static int deafen_server(struct run *r)
{
	links_cut(r->links, standby, server, true);
	links_cut(r->links, third, server, true);
	for (unsigned i = 0; i < r->scenario.nr_machines; i++)
		links_cut(r->links, SIM_CLIENT(i), server, r->machines[i] != r->looker);
	return delay_looker(r);
}

static int lose_looker(struct run *r)
{
	cut_both(r, r->looker->daemon.proc, server);
	return delay_looker(r);
}

static int let_all_look(struct run *r)
{
	r->all_look = true;
	return hurry(r, 60);
}

/* The server knows at once that the looker is gone, and the looker does not. */
static int desert_looker(struct run *r)
{
	lose_looker(r);
	links_tear(r->links, server, r->looker->daemon.proc);
	hurry(r, 100);
	node_stop(r->nodes[server - 1], start_again);
	return 0;
}

static int lie_in_wait(struct run *r)
{
	at_yield = between(r, 0, 1) ? deafen_server : lose_looker;
	return 0;
}

void plot_server_yields(struct run *r)
{
	if (at_yield && !r->over)
		at_yield(r);
	at_yield = NULL;
	r->all_look = false;
}

/* Nothing changes, so the kernels are lent all that their programs look at. */
static int look_around(struct run *r)
{
	r->all_look = true;
	return hurry(r, 20);
}

static int change_again(struct run *r)
{
	r->all_look = r->looker_changes = false;
	return 0;
}

static int freeze_looker(struct run *r)
{
	r->looks_until = r->machines[r->looker->number]->daemon.frozen_until = r->sim.world.now + 1800 * MS;
	return 1800;
}

/* Its watcher wakes up when the others have changed much (watch_directory()). */
static int freeze_looker_for_long(struct run *r)
{
	r->looks_until = r->machines[r->looker->number]->daemon.frozen_until = r->sim.world.now + 2200 * MS;
	return 1500;
}

static int change_much(struct run *r)
{
	hurry(r, 200);
	return 900;
}

static int look_for_long(struct run *r)
{
	r->all_look = true;
	return 400;
}

static int kill_looker(struct run *r)
{
	r->looks_until = r->sim.world.now + 60 * MS;
	machine_kill_daemon(r->machines[r->looker->number], 1 * MS);
	return hurry(r, 60);
}

static int hold_answers(struct run *r)
{
	r->looker_changes = true;
	links_cut(r->links, server, r->looker->daemon.proc, true);
	return hurry(r, 30);
}

/* It does not notice at once, and changes a little more. Or its daemon stands still, and is asked for more before it goes on. */
static int strand_looker(struct run *r)
{
	uint64_t end = r->sim.world.now + EVICTION_MS * MS;

	if (between(r, 0, 1)) {
		r->machines[r->looker->number]->daemon.frozen_until = end;
		r->looker_writes_from = end - 200 * MS;
	}
	for (uint32_t p = 1; p <= SIM_NODES; p++)
		cut_both(r, r->looker->daemon.proc, p);
	return work(r);
}

static int visit_looker(struct run *r)
{
	r->all_visit = true;
	hurry(r, 30);
	return EVICTION_MS - between(r, 0, 300);
}

static int let_looker_own(struct run *r)
{
	r->looker_is_alone = true;
	return hurry(r, between(r, 60, 120));
}

static int cut_owner_off(struct run *r)
{
	for (uint32_t p = 1; p <= SIM_NODES; p++)
		cut_both(r, r->looker->daemon.proc, p);
	return hurry(r, between(r, 10, 90));
}

/* They wait for the fence, and then change little or much. */
static int come_to_looker(struct run *r)
{
	r->looker_is_alone = false;
	visit_looker(r);
	return EVICTION_MS - 400 + between(r, 0, 600);
}

static int leave_looker(struct run *r)
{
	r->all_visit = false;
	r->looker_writes_from = 0;
	return heal(r);
}

static const step_fn plots[][STEPS_MAX + 1] = {
	[PLOT_FAILOVER] = { work, muffle_server, kill_server, await_successor, heal },
	[PLOT_LATECOMER] = { work, delay_looker, kill_server, await_successor, go_on, work, heal },
	[PLOT_ISLAND] = { delay_looker, keep_others_off, maroon_server, set_clock_back, await_other_server, go_on, heal },
	[PLOT_RESET] = { delay_looker, keep_others_off, maroon_server, reset_server, await_other_server, go_on, heal },
	[PLOT_CRASH] = { go_on, look_around, change_again, lose_looker, kill_server, await_quick_successor, heal },
	[PLOT_FAREWELL] = { lie_in_wait, stop_server, await_other_server, heal, go_on, go_on, go_on },
	[PLOT_DESERTION] = { let_all_look, desert_looker, await_other_server, heal, go_on, go_on, go_on },
	[PLOT_LAGGARD] = { shun_standby, await_dropped, kill_server, await_successor, heal },
	[PLOT_REJOIN] = { kill_standby, await_dropped, await_whole, darken_others, await_standby_alone, darken_standby },
	[PLOT_CASCADE] = { work, darken_others, await_standby_alone, darken_standby },
	[PLOT_BLACKOUT] = { work_until_exposed, darken_others, darken_standby },
	[PLOT_BROWNOUT] = { work, darken_others, kill_standby_for_long },
	[PLOT_CUT_AND_POWER] = { work, cut_one_off, darken_others, go_on, maybe_kill_standby, heal },
	[PLOT_EXILE] = { work, exile_looker, heal },
	[PLOT_COMA] = { look_around, change_again, freeze_looker },
	[PLOT_LONG_COMA] = { work, look_for_long, change_again, freeze_looker_for_long, change_much },
	[PLOT_HEIR] = { look_around, change_again, kill_looker, go_on },
	[PLOT_ECHO] = { look_around, hold_answers, heal, change_again, go_on },
	[PLOT_EVICTION] = { work, strand_looker, visit_looker, leave_looker, go_on, work, go_on },
	[PLOT_FENCE] = { let_looker_own, cut_owner_off, come_to_looker, work, leave_looker, go_on, work },
	[PLOT_TEARS] = { work, tear, go_on },
	[PLOT_RELAPSE] = { work, shun_standby, doubt_sessions, heal },
};

static void play(void *arg)
{
	struct run *r = arg;
	int ms = 0;

	if (r->over)
		return;
	while (!ms) {
		step_fn fn = step ? plots[r->scenario.plot][step - 1] : deal;

		ms = fn ? fn(r) : go_on(r);
		waited_ms = ms == NOT_YET ? waited_ms + LOOK_MS : 0;
		/* An idle data volume's standby notices a torn connection only when its kernel asks. */
		if (waited_ms > PATIENCE_MS * (r->scenario.objects ? 2U : 1U))
			sim_fail(&r->sim, "the cluster does not get to where step %u of the plot waits for it", step);
		if (ms == NOT_YET)
			break;
		world_log(&r->sim.world, 0, "plot: step %u is done", step);
		step = fn ? step + 1 : 0;
	}
	world_after(&r->sim.world, 0, (ms == NOT_YET ? LOOK_MS : (unsigned)ms) * MS, play, r, NULL);
}

void plot_start(struct run *r)
{
	/* It is longer than the usual storm. */
	if (r->scenario.plot == PLOT_EXILE)
		r->sim.conf.storm_us += 2000 * MS;
	world_after(&r->sim.world, 0, FIRST_MS * MS, play, r, NULL);
}
