/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One seed: the cluster starts, a storm of faults passes over it while programs run, all come together, the history is
 * checked. It runs in a process of its own: memory of killed daemons goes with it, and an assertion of the product is a
 * finding, not the end.
 */
#include "tests/sim/os/real.h"

#include <assert.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sim/os/breaks.h"
#include "tests/sim/os/oracle.h"
#include "tests/sim/os/run.h"

enum { CALM_MS = 8000, PAUSE_MS = 100 };

static struct scenario choose_moves(struct world *w)
{
	struct scenario sc = { .names = world_chance(w, 300000),
			       .nr_machines = MACHINES_MAX,
			       .moves = true,
			       .wish_us = 600 * MS,
			       .ambush = (enum ambush)world_between(w, AMBUSH_NONE, AMBUSH_SLOW),
			       .pause_us = 50 * MS };

	/* Who serves shall not stay in sync, now and then: then nobody has to ask it any more. */
	if (sc.ambush && sc.ambush != AMBUSH_SLOW) {
		sc.stops = sc.names;
		sc.disks = !sc.names && world_chance(w, 500000);
	}
	sc.busy = world_chance(w, 200000);
	return sc;
}

static struct scenario choose(struct world *w)
{
	struct scenario sc = { .names = world_chance(w, 500000),
			       .nr_machines = (unsigned)world_between(w, 2, MACHINES_MAX),
			       .kills = world_chance(w, 500000),
			       .cuts = world_chance(w, 300000),
			       .freezes = world_chance(w, 300000),
			       .moves = world_chance(w, 700000),
			       .stops = world_chance(w, 400000),
			       .wish_us = 2500 * MS,
			       .pause_us = world_chance(w, 500000) ? 100 * MS : 20 * MS };

	/* What was not synced may be lost with it: only the oracle knows what that is. */
	sc.power = sc.kills && sc.names && world_chance(w, 500000);
	sc.disks = !sc.names && world_chance(w, 300000);
	sc.quotas = !sc.names && world_chance(w, 300000);
	sc.busy = world_chance(w, 200000);
	if ((sc.moves || sc.stops || sc.disks) && world_chance(w, 500000))
		sc.ambush = (enum ambush)world_between(w, AMBUSH_KILL, AMBUSH_MOUNT);
	return sc;
}

static void build(struct run *r, bool moves)
{
	struct world *w = &r->sim.world;

	r->scenario = moves ? choose_moves(w) : choose(w);
	r->links = links_new(w);
	r->config = sim_first_config();
	r->config->fs[0].nr_in_sync = 1; /* the others join, as after `cfs init` */
	programs_init(r);
	if (r->scenario.names)
		oracle_start(&r->sim);
	for (unsigned i = 0; i < SIM_NODES; i++)
		node_boot(r, i, NULL);
	for (unsigned i = 0; i < r->scenario.nr_machines; i++)
		machine_start(r, i);
	faults_start(r);
	if (r->scenario.moves)
		admin_start(r);
}

/* Nothing strikes but wishes. */
static bool is_quiet(const struct scenario *sc)
{
	return !sc->kills && !sc->stops && !sc->cuts && !sc->freezes && !sc->disks && (!sc->ambush || sc->ambush == AMBUSH_SLOW);
}

/* All come together. Names are looked at when the last record is where it belongs. */
static void calm_down(struct run *r)
{
	struct world *w = &r->sim.world;
	uint64_t until = w->now + CALM_MS * MS;

	faults_heal(r);
	while (w->now < until && (r->scenario.names || r->scenario.quotas || !programs_are_over(r)))
		world_run(w, w->now + 100 * MS);
	if (!programs_are_over(r))
		sim_fail(&r->sim, "a program still waits for an answer");
}

/* That another node serves costs nobody a copy, and programs a moment. */
static void check_moves(struct run *r)
{
	/* At his limit a user waits for what he has just removed (session_linger()). */
	bool waits = r->scenario.busy || r->scenario.ambush || r->scenario.quotas;

	if (r->nr_copies >= SIM_NODES)
		sim_fail(&r->sim, "a copy was made anew, and nothing had happened to the old one");
	for (unsigned i = 0; i < r->scenario.nr_machines; i++) {
		uint64_t us = kernel_longest_us(r->machines[i]->p.kernel);

		world_log(&r->sim.world, SIM_CLIENT(i), "no request took longer than %llu us", (unsigned long long)us);
		if (us > PAUSE_MS * MS && !waits)
			sim_fail(&r->sim, "a request of %s took %llu ms, and nothing was wrong", r->machines[i]->name,
				 (unsigned long long)(us / MS));
	}
}

static void run(struct run *r, bool moves)
{
	struct world *w = &r->sim.world;

	build(r, moves);
	while (!r->sim.failed && w->now < r->sim.conf.storm_us)
		world_run(w, w->now + 100 * MS);
	r->over = true;
	if (!r->nr_calls)
		sim_fail(&r->sim, "no program got an answer");
	if (r->sim.failed)
		return;
	if (is_quiet(&r->scenario))
		check_moves(r);
	calm_down(r);
	if (r->scenario.quotas && !r->sim.failed)
		quotas_check(r);
	/* The last server has the history that counts. */
	if (r->scenario.names && !r->sim.failed)
		oracle_check(node_server(r)->store);
}

/* Memory that the child leaves its words in. */
static char *shared(size_t len)
{
	char *p = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	assert(p != MAP_FAILED);
	return p;
}

static void child(const struct real_conf *conf, char *why, size_t len)
{
	struct run *r = calloc(1, sizeof(*r));

	assert(r);
	r->sim.conf.storm_us = conf->storm_us;
	world_init(&r->sim.world, conf->seed, conf->trace);
	breaks_set(conf->breaks);
	run(r, conf->moves);
	snprintf(why, len, "%s", r->sim.why);
	fflush(stdout);
	_exit(r->sim.failed);
}

bool real_run(const struct real_conf *conf, char *ret_why, size_t len)
{
	char *why = shared(len);
	int status;
	pid_t pid;

	fflush(stdout);
	pid = fork();
	assert(pid >= 0);
	if (!pid)
		child(conf, why, len);
	waitpid(pid, &status, 0);
	snprintf(ret_why, len, "%s", why);
	munmap(why, len);
	if (WIFSIGNALED(status))
		snprintf(ret_why, len, "ended by signal %d (%s)", WTERMSIG(status), strsignal(WTERMSIG(status)));
	return !status;
}
