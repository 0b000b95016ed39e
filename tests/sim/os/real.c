/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One seed: the cluster starts, a storm of faults passes over it while programs run, all come together, the history is
 * checked. It runs in a process of its own: memory of killed daemons goes with it, and an assertion of the product is a
 * finding, not the end.
 */
#include "tests/sim/os/real.h"

#include <assert.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sim/crossed/crossed.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/status.h"
#include "wire/scrub.h"

enum { PAUSE_MS = 100, END_MS = 6500 /* cfsd's time to hand over, and its patience after that */ };

void sim_fail(struct sim *s, const char *fmt, ...)
{
	va_list ap;

	if (s->failed)
		return;
	s->failed = true;
	va_start(ap, fmt);
	vsnprintf(s->why, sizeof(s->why), fmt, ap);
	va_end(ap);
	world_log(&s->world, 0, "FAILED: %s", s->why);
}

/* Three nodes and the root filesystem. */
static struct config *first_config(void)
{
	struct config *c = config_new();
	struct config_fs *fs = config_add_fs(c, SIM_FS);

	c->cluster_id = 1;
	c->next_node_id = SIM_NODES + 1;
	strcpy(c->name, "sim");
	for (uint32_t i = 0; i < SIM_NODES; i++) {
		struct config_node *n = config_add_node(c, i + 1);

		snprintf(n->name, sizeof(n->name), "node%u", i + 1);
		snprintf(n->host, sizeof(n->host), "10.0.0.%u", i + 1);
		n->port = 7480;
		n->state = NODE_UP;
		n->voter = true;
		fs->members[fs->nr_members++] = n->id;
	}
	strcpy(fs->name, "root");
	strcpy(fs->parent, "/");
	fs->epoch = 1;
	fs->copies = SIM_NODES;
	fs->server = fs->in_sync[fs->nr_in_sync++] = 1; /* the others join, as after `cfs init` */
	return c;
}

/* As `cfs fs create` records it. A program makes its junction. */
static void add_second_fs(struct config *c)
{
	struct config_fs *fs = config_add_fs(c, SECOND_FS);

	*fs = c->fs[0];
	fs->id = SECOND_FS;
	strcpy(fs->name, "second");
	strcpy(fs->parent, "root");
	fs->server = fs->in_sync[0] = 2;
}

/* Each has another server at first, and the cluster has had a limit before. */
static void add_spread_fs(struct config *c)
{
	for (uint32_t i = 1; i < SPREAD_FS; i++) {
		struct config_fs *fs = config_add_fs(c, SIM_FS + i);

		*fs = c->fs[0];
		fs->id = SIM_FS + i;
		snprintf(fs->name, sizeof(fs->name), "fs%u", fs->id);
		strcpy(fs->parent, "root");
		fs->server = fs->in_sync[0] = i % SIM_NODES + 1;
	}
	c->cluster_quota = true;
}

/* Servers that die or hand over, connections that tear and disks that are slow cost no tenure; nor does a daemon that is started again. */
static bool mounts_stray(const struct scenario *sc)
{
	if (sc->plot == PLOT_EXILE || sc->plot == PLOT_COMA || sc->plot == PLOT_LONG_COMA || sc->plot == PLOT_EVICTION || sc->plot == PLOT_FENCE)
		return true;
	/* A mount has less time while its node is down. */
	if (sc->crashes && (sc->kills || sc->stops || sc->ambush))
		return true;
	/* The raise of the level cuts an old node off. */
	return sc->cuts || sc->upgrades || sc->freezes || sc->ambush == AMBUSH_DEAF || sc->ambush == AMBUSH_MOUNT;
}

static void start_oracle(struct run *r)
{
	const struct scenario *sc = &r->scenario;
	enum losses losses = sc->power || sc->disks || sc->full ? LOSSES_UNSYNCED : LOSSES_NONE;

	oracle_start(&r->sim, (struct excuses){ .losses = sc->plot == PLOT_BLACKOUT ? LOSSES_LEAST : losses,
						.disks_fail = sc->disks || sc->full,
						.disks_fill = sc->full,
						.is_old = !sc->is_upgraded,
						.mounts_stray = mounts_stray(sc) });
}

static void build(struct run *r)
{
	struct world *w = &r->sim.world;
	struct config *c = first_config();

	if (r->scenario.is_upgraded)
		c->level = LEVEL_NEWEST;
	if (r->scenario.second_fs)
		add_second_fs(c);
	if (r->scenario.work == WORK_SPREAD)
		add_spread_fs(c);
	if (r->scenario.objects)
		objects_configure(r, c);
	r->config = c;
	r->links = links_new(w);
	programs_init(r);
	start_oracle(r);
	for (unsigned i = 0; i < SIM_NODES; i++)
		node_boot(r, i, NULL);
	for (unsigned i = 0; i < r->scenario.nr_machines; i++)
		machine_start(r, i);
	faults_start(r);
	if (r->scenario.moves)
		admin_start(r);
	if (r->scenario.places)
		placer_start(r);
	if (r->scenario.upgrades)
		upgrader_start(r);
	if (r->scenario.rots)
		rot_start(r);
	if (r->scenario.snapshots)
		snapshotter_start(r);
	if (r->scenario.objects)
		settings_start(r);
	catch_ups_init();
	if (r->scenario.plot)
		plot_start(r);
}

bool scenario_is_quiet(const struct scenario *sc)
{
	if (sc->mishap || sc->corosync || sc->full || sc->crashes || sc->places || sc->upgrades || sc->rots || sc->snapshot_ambush ||
	    sc->object_ambush)
		return false;
	return !sc->plot && !sc->kills && !sc->stops && !sc->cuts && !sc->freezes && !sc->disks && (!sc->ambush || sc->ambush == AMBUSH_SLOW);
}

bool run_is_whole(const struct run *r)
{
	for (unsigned i = 0; i < SIM_NODES; i++)
		if (!r->sim.world.procs[i + 1].up || r->nodes[i]->ended || !r->nodes[i]->is_in_sync)
			return false;
	return r->config->fs[0].nr_in_sync == SIM_NODES && objects_are_whole(r);
}

static bool is_together(const struct run *r)
{
	const struct config_fs *last = &r->config->fs[r->config->nr_fs - 1];

	while (last->is_data)
		last--;
	if (!placer_is_through(r) || !upgrader_is_through() || !rot_is_through() || !snapshotter_is_through())
		return false;
	if (!programs_are_over(r) || !run_is_whole(r) || last->nr_in_sync < SIM_NODES)
		return false;
	for (unsigned i = 1; i < SIM_NODES; i++)
		if (store_position(r->nodes[i]->store).lsn != store_position(r->nodes[0]->store).lsn)
			return false;
	return !oracle_awaits_ships(store_position(r->nodes[0]->store));
}

/* Twice in a row, so that no store is in the middle of a record. */
static void calm_down(struct run *r)
{
	struct world *w = &r->sim.world;
	uint64_t until = w->now + r->sim.conf.calm_us;

	faults_heal(r);
	for (unsigned calm = 0; calm < 2 && w->now < until && !r->sim.failed; calm = is_together(r) ? calm + 1 : 0)
		world_run(w, w->now + 50 * MS);
	if (!programs_are_over(r))
		sim_fail(&r->sim, "a program still waits for an answer");
	else if (run_is_whole(r) && oracle_awaits_ships(store_position(node_server(r)->store)))
		sim_fail(&r->sim, "what a mount has changed does not reach the servers");
	else if (!placer_is_through(r))
		sim_fail(&r->sim, "the copies cannot be put back, or those of a destroyed filesystem stay");
	else if (!upgrader_is_through())
		sim_fail(&r->sim, "not all nodes reach the new level");
	else if (run_is_whole(r) && !rot_is_through())
		sim_fail(&r->sim, "no scrub repairs all the damage");
	else if (run_is_whole(r) && !snapshotter_is_through())
		sim_fail(&r->sim, "the creation or removal of a snapshot does not end");
	else if (!is_together(r))
		sim_fail(&r->sim, "the nodes do not come into sync again");
}

/* That another node serves costs nobody a copy, and programs a moment. */
static void check_moves(struct run *r)
{
	/* At his limit a user waits for what he has just removed (session_linger()). */
	bool waits = r->scenario.busy || r->scenario.ambush || r->scenario.work == WORK_QUOTAS || r->scenario.work == WORK_TENANTS ||
		     r->scenario.work == WORK_SPREAD || r->scenario.slow_drops;

	if (r->nr_copies >= SIM_NODES)
		sim_fail(&r->sim, "a copy was made anew, and nothing had happened to the old one");
	for (unsigned i = 0; i < r->scenario.nr_machines; i++) {
		uint64_t us = kernel_longest_us(r->machines[i]->p.kernel);

		world_log(&r->sim.world, SIM_CLIENT(i), "no request took longer than %llu us", (unsigned long long)us);
		if (us > PAUSE_MS * MS + kernel_size_wait_us() && !waits)
			sim_fail(&r->sim, "a request of %s took %llu ms, and nothing was wrong", r->machines[i]->name,
				 (unsigned long long)(us / MS));
	}
}

/* The oracle has found everything that was synced. */
static void check_status(struct run *r)
{
	struct world *w = &r->sim.world;
	uint64_t until = w->now + r->sim.conf.calm_us;
	struct status st = { 0 };
	unsigned excused;

	while (!r->sim.failed && status_ask(r, &st) < 0) {
		if (w->now > until)
			sim_fail(&r->sim, "the server does not tell its status");
		world_run(w, w->now + PAUSE_MS * MS);
	}
	/* A replica that was catching up can have more than those that lost power. CFS cannot tell that from a restored snapshot. */
	excused = (r->config->fs[0].stale_epoch ? LOSS_STALE : 0) | (r->has_doubted_snapshots ? LOSS_METADATA : 0);
	for (size_t i = 0; i < r->config->nr_fs; i++)
		excused |= r->config->fs[i].is_data && r->config->fs[i].stale_epoch ? LOSS_STALE : 0;
	excused |= st.has_unexplained_restore ? 0 : LOSS_RESTORED;
	if (st.has_loss && (!st.loss_causes || st.loss_causes & ~excused))
		sim_fail(&r->sim, "a loss is reported, and nothing was lost");
}

static void stay_down(struct node *n)
{
	process_kill(&n->p);
}

static void await_end(struct run *r, const struct process *p, const char *name)
{
	for (uint64_t until = p->w->now + END_MS * MS; p->w->procs[p->proc].up && p->w->now < until;)
		world_run(p->w, p->w->now + 10 * MS);
	if (p->w->procs[p->proc].up)
		sim_fail(&r->sim, "%s does not end", name);
}

/* The mounts go, with all that programs have left open, and then the nodes get SIGTERM. Every daemon has to end by itself. */
static void shut_down(struct run *r)
{
	for (unsigned i = 0; i < r->scenario.nr_machines; i++) {
		kernel_abort(r->machines[i]->p.kernel);
		await_end(r, &r->machines[i]->daemon, r->machines[i]->name);
	}
	for (unsigned i = 0; i < SIM_NODES; i++)
		node_stop(r->nodes[i], stay_down);
	for (unsigned i = 0; i < SIM_NODES; i++)
		await_end(r, &r->nodes[i]->p, r->nodes[i]->name);
}

static void check_copies(struct run *r)
{
	for (unsigned i = 0; i < SIM_NODES && !r->sim.failed; i++)
		oracle_check_copy(i + 1, r->nodes[i]->store);
}

static void check_objects(struct run *r)
{
	objects_come_to_rest(r);
	if (world_chance(&r->sim.world, 500000))
		objects_bring_back(r);
	check_copies(r);
}

static void run(struct run *r)
{
	struct world *w = &r->sim.world;

	build(r);
	/* The first objects come only after the upgrade. */
	if (r->scenario.objects && r->scenario.upgrades)
		r->sim.conf.storm_us += r->sim.conf.storm_us / 2;
	while (!r->sim.failed && w->now < r->sim.conf.storm_us)
		world_run(w, w->now + 100 * MS);
	r->over = true;
	if (r->sim.failed)
		return;
	if (scenario_is_quiet(&r->scenario))
		check_moves(r);
	calm_down(r);
	/* The last server has the history that counts. */
	if (!r->sim.failed)
		oracle_check(store_position(node_server(r)->store));
	if (scenario_is_quiet(&r->scenario) && r->scenario.work == WORK_OWNERS && r->scenario.eager && !r->sim.changes.local)
		sim_fail(&r->sim, "no mount has changed anything by itself, so nothing was shown about owners");
	check_copies(r);
	leftovers_check(r);
	snapshotter_remove_all(r);
	check_status(r);
	if (r->scenario.objects)
		check_objects(r);
	if (!r->sim.failed && world_chance(w, 200000))
		shut_down(r);
}

static void run_crossed(struct run *r)
{
	struct config *c = first_config();

	crossed_configure(r, c);
	if (r->scenario.objects)
		objects_configure(r, c);
	r->config = c;
	r->links = links_new(&r->sim.world);
	for (unsigned i = 0; i < SIM_NODES; i++)
		node_boot(r, i, NULL);
	crossed_run(r);
}

static void child(const struct sim_conf *conf, struct sim_result *result)
{
	struct run *r = calloc(1, sizeof(*r));

	assert(r);
	r->sim.conf = *conf;
	world_init(&r->sim.world, conf->seed, conf->trace);
	r->scenario = scenario_choose(&r->sim.world, conf->seed, conf->scenario);
	if (r->scenario.is_crossed)
		run_crossed(r);
	else
		run(r);
	*result = (struct sim_result){ .virtual_us = r->sim.world.now, .nr_calls = r->nr_calls, .changes = r->sim.changes };
	snprintf(result->why, sizeof(result->why), "%s: %s", r->scenario.name, r->sim.why);
	fflush(stdout);
	_exit(r->sim.failed);
}

bool real_run(const struct sim_conf *conf, struct sim_result *ret_result)
{
	struct sim_result *shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	int status;
	pid_t pid;

	assert(shared != MAP_FAILED);
	fflush(stdout);
	pid = fork();
	assert(pid >= 0);
	if (!pid)
		child(conf, shared);
	waitpid(pid, &status, 0);
	*ret_result = *shared;
	munmap(shared, sizeof(*shared));
	if (WIFSIGNALED(status))
		snprintf(ret_result->why, sizeof(ret_result->why), "ended by signal %d (%s)", WTERMSIG(status), strsignal(WTERMSIG(status)));
	else if (!ret_result->why[0])
		snprintf(ret_result->why, sizeof(ret_result->why), "ended early, with status %d", WEXITSTATUS(status));
	return !status && ret_result->virtual_us;
}
