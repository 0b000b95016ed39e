/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Takes the place of migrate/declared/daemon and of cfs-lease. Consensus is reduced to its promise,
 * as in director_sim.c, and a move to its own: the copy runs only after the original has ended.
 */
#include "tests/sim/declared_sim.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "cluster/lease/lease.h"
#include "common/array.h"
#include "migrate/declared/agent.h"
#include "tests/lib/job_config.h"

enum { NODES_MAX = 5, STORM_MS = 40000, CALM_MS = 90000, TICK_MS = 50, DATE = 1800000000 };
enum { DB = 1, WEB, WORKERS, CRON, EVERY_S = 3 };

struct run {
	struct stay stay;
	bool has_processes;
	uint64_t lease; /* the one that it is tied to; 0: it is not admitted */
	uint64_t born_us;
};

struct node {
	struct cluster *cluster;
	uint32_t id;
	bool is_on, is_cut, has_agent;
	size_t view; /* the configuration that it has, in `history` */
	uint64_t skew_s; /* of its wall clock */
	struct agent agent;
	struct stay *stays;
	uint64_t wake_ms;
	uint64_t lease, nr_leases; /* the number of its cfs-lease; 0: none runs */
	uint32_t epoch;
	uint64_t until_ms;
};

struct cluster {
	struct sim sim;
	struct world *world;
	struct config *config;
	const struct config **history;
	size_t nr_history;
	uint32_t nr_nodes, leader; /* 0: an election is under way */
	uint64_t term, stalled_until, nr_runs;
	uint64_t last_occurrence;
	bool is_calm, ignores_lease;
	uint32_t loss_ppm, late_ppm;
	struct lease_leader leases;
	struct node nodes[NODES_MAX + 1];
};

/* A heartbeat, which becomes its answer; or a command. */
struct message {
	struct node *node;
	uint64_t term; /* a command takes effect only in this one; 0: in any */
	uint64_t sent_ms;
	uint32_t epoch;
	struct wire_writer command;
};

static uint64_t clock_of(const struct node *n)
{
	return world_clock_ms(n->cluster->world, n->id);
}

static uint64_t date_of(const struct cluster *c)
{
	return (uint64_t)DATE + c->world->now / 1000000;
}

static bool chance(struct cluster *c, uint32_t percent)
{
	return world_chance(c->world, percent * 10000);
}

/* ---- messages ---- */

static struct message *message_new(struct node *n)
{
	struct message *m = calloc(1, sizeof(*m));

	assert(m);
	m->node = n;
	return m;
}

static void message_free(void *arg)
{
	struct message *m = arg;

	wire_writer_release(&m->command);
	free(m);
}

static void send_message(struct message *m, world_fn arrive)
{
	struct cluster *c = m->node->cluster;
	const bool is_late = !c->is_calm && world_chance(c->world, c->late_ppm);

	if (m->node->is_cut || (!c->is_calm && world_chance(c->world, c->loss_ppm)))
		message_free(m);
	else
		world_after(c->world, 0, world_between(c->world, 50, (is_late ? 6000 : 3) * MS),
			    arrive, m, message_free);
}

static bool leader_runs(const struct cluster *c)
{
	return c->leader && c->world->now >= c->stalled_until;
}

static void publish(struct cluster *c)
{
	if (ARRAY_ADD(c->history, c->nr_history, config_copy(c->config)))
		abort();
}

static void commit(void *arg)
{
	struct message *m = arg;
	struct cluster *c = m->node->cluster;

	if (leader_runs(c) && (!m->term || m->term == c->term) &&
	    config_apply(c->config, m->command.buf, m->command.len, c->config->version + 1) >= 0)
		publish(c);
	/* A node repeats a command whose outcome it does not know. */
	if (!m->term && !c->is_calm && chance(c, 20))
		send_message(m, commit);
	else
		message_free(m);
}

/* ---- the leader ---- */

static uint32_t step_leases(struct cluster *c, enum lease_event_type type, uint32_t node)
{
	struct node *leader = &c->nodes[c->leader];
	const struct lease_event ev = { type, clock_of(leader), .sure = true, .node = node };
	struct lease_actions out;

	lease_leader_step(&c->leases, &ev, c->config, &out);
	for (size_t i = 0; i < out.nr_proposals; i++) {
		struct message *m = message_new(leader);

		m->term = c->term;
		m->command = out.proposals[i];
		send_message(m, commit);
	}
	return out.job_epoch;
}

static void elect(void *arg)
{
	struct cluster *c = arg;

	c->term++;
	c->stalled_until = 0;
	c->leader = (uint32_t)world_between(c->world, 1, c->nr_nodes);
	world_log(c->world, c->leader, "leads");
	lease_leader_release(&c->leases);
	lease_leader_init(&c->leases, c->leader, &(struct cluster_times)CLUSTER_TIMES_DEFAULT);
	step_leases(c, LEASE_LEAD, 0);
}

static void depose(struct cluster *c)
{
	if (!c->leader)
		return;
	c->leader = 0;
	world_after(c->world, 0, world_between(c->world, 1, 400 * MS), elect, c, NULL);
}

/* ---- processes ---- */

static struct run *add_run(struct node *n, struct copy_id id, enum stay_state state)
{
	struct run *r = calloc(1, sizeof(*r));

	assert(r);
	r->stay = (struct stay){ id, state };
	r->born_us = n->cluster->world->now;
	DL_APPEND(n->stays, &r->stay);
	n->wake_ms = 0;
	return r;
}

static void drop_run(struct node *n, struct stay *stay)
{
	DL_DELETE(n->stays, stay);
	free(stay);
	n->wake_ms = 0;
}

static void end_run(struct node *n, struct stay *stay, enum copy_state state)
{
	((struct run *)stay)->has_processes = false;
	stay->state = STAY_ENDED;
	stay->end.state = state;
	n->wake_ms = 0;
}

static void check_alone(struct node *n, const struct run *r)
{
	struct cluster *c = n->cluster;
	const struct copy_id id = r->stay.id;
	const struct stay *other;

	for (uint32_t node = 1; node <= c->nr_nodes; node++) {
		DL_FOREACH(c->nodes[node].stays, other) {
			if (other == &r->stay || !((const struct run *)other)->has_processes)
				continue;
			if (other->id.job == id.job && other->id.index == id.index)
				sim_fail(&c->sim, "job %u runs on node %u and on node %u", id.job,
					 n->id, node);
			else if (node == n->id &&
				 (other->id.job == id.job || other->id.job * id.job == DB * WEB))
				sim_fail(&c->sim, "jobs %u and %u share node %u", id.job,
					 other->id.job, node);
		}
	}
}

static void begin_processes(struct node *n, struct run *r)
{
	world_log(n->cluster->world, n->id, "runs %u.%u, run %u", r->stay.id.job, r->stay.id.index,
		  r->stay.id.run);
	r->has_processes = r->stay.is_ready = true;
	r->stay.state = STAY_RUNNING;
	r->stay.cpid = n->id;
	n->wake_ms = 0;
	check_alone(n, r);
}

static void start_run(struct node *n, struct copy_id id)
{
	struct cluster *c = n->cluster;
	const uint64_t occurrence = config_copy_by_id(c->history[n->view], id)->occurrence;
	struct run *r = add_run(n, id, STAY_STARTING);

	r->lease = n->lease;
	c->nr_runs++;
	if (id.job == CRON && occurrence <= c->last_occurrence)
		sim_fail(&c->sim, "one time of the schedule runs twice");
	if (id.job == CRON)
		c->last_occurrence = occurrence;
	begin_processes(n, r);
}

static void begin_move(struct node *from, const struct stay *stay, uint32_t to)
{
	struct node *n = &from->cluster->nodes[to];
	const struct stay *there;

	DL_FOREACH(n->stays, there)
		if (copy_id_equals(there->id, stay->id))
			return;
	if (n->has_agent && !n->is_cut && !from->is_cut)
		add_run(n, stay->id, STAY_ARRIVING)->stay.source = from->id;
}

/* While its source does not answer, the copy stays suspended. */
static void decide_move(struct node *n, struct run *r)
{
	struct node *from = &n->cluster->nodes[r->stay.source];
	struct stay *original;

	if (!from->has_agent || from->is_cut || n->is_cut || chance(n->cluster, 70))
		return;
	DL_FOREACH(from->stays, original)
		if (copy_id_equals(original->id, r->stay.id) && original->state == STAY_RUNNING)
			break;
	if (!original || chance(n->cluster, 10)) {
		drop_run(n, &r->stay);
		return;
	}
	drop_run(from, original);
	r->stay.source = 0;
	begin_processes(n, r);
}

/* ---- the node ---- */

static void kill_unleased(void *arg)
{
	struct node *n = arg;
	struct stay *stay, *next;

	DL_FOREACH_SAFE(n->stays, stay, next) {
		const struct run *r = (struct run *)stay;

		if (r->lease && r->lease != n->lease && stay->state != STAY_ENDED)
			drop_run(n, stay);
	}
}

static void end_lease(struct node *n)
{
	struct world *w = n->cluster->world;

	n->lease = n->epoch = 0;
	n->wake_ms = 0;
	/* The margin is also for the tick that has noticed it, and for the speed of the clocks. */
	if (!n->cluster->ignores_lease)
		world_after(w, 0, world_between(w, 0, TIME_JOB_MARGIN_MS / 2 * MS), kill_unleased,
			    n, NULL);
}

static void answer_arrives(void *arg)
{
	struct message *m = arg;
	struct node *n = m->node;
	const uint64_t until_ms = m->sent_ms + TIME_JOB_LEASE_MS;

	if (n->lease && (clock_of(n) >= n->until_ms || (n->epoch && m->epoch > n->epoch)))
		end_lease(n);
	if (n->lease && m->epoch && m->epoch >= n->epoch && (!n->epoch || until_ms > n->until_ms)) {
		n->wake_ms *= n->epoch != 0;
		n->epoch = m->epoch;
		n->until_ms = until_ms;
	}
	message_free(m);
}

static void heartbeat_arrives(void *arg)
{
	struct message *m = arg;
	struct cluster *c = m->node->cluster;

	if (!leader_runs(c)) {
		message_free(m);
		return;
	}
	m->epoch = step_leases(c, LEASE_HEARTBEAT, m->node->id);
	send_message(m, answer_arrives);
}

static void obey(struct node *n, struct stay *stay)
{
	struct run *r = (struct run *)stay;

	if (stay->verdict == STAY_ADMIT)
		r->lease = r->lease ?: n->lease;
	else if (stay->verdict == STAY_DISCARD)
		drop_run(n, stay);
	else if (stay->verdict == STAY_MOVE && stay->target && chance(n->cluster, 80))
		begin_move(n, stay, stay->target);
	else if (stay->verdict != STAY_KEEP)
		end_run(n, stay, COPY_STOPPED);
}

static void step_agent(struct node *n)
{
	struct cluster *c = n->cluster;
	const uint64_t date = date_of(c) + n->skew_s;
	const struct agent_input in = {
		c->history[n->view],	  n->stays, clock_of(n), { date, date },
		world_rand(c->world) | 1, n->epoch, true
	};
	struct agent_output out;
	struct stay *stay, *next;

	agent_step(&n->agent, &in, &out);
	n->wake_ms = out.wants_lease && !n->epoch ? 0 : out.wake_ms;
	if (out.wants_lease && !n->lease) {
		n->lease = ++n->nr_leases;
		n->until_ms = in.now_ms + TIME_JOB_LEASE_MS;
	}
	if (out.report.stamp) {
		struct message *m = message_new(n);

		config_cmd_encode(&m->command, CMD_jobs_report, &out.report);
		send_message(m, commit);
	}
	wire_writer_release(&out.reports);
	DL_FOREACH_SAFE(n->stays, stay, next) {
		n->wake_ms *= stay->verdict != STAY_MOVE;
		obey(n, stay);
	}
	for (size_t i = 0; i < out.nr_starts; i++)
		start_run(n, out.starts[i]);
}

static void node_tick(void *arg)
{
	struct node *n = arg;
	struct cluster *c = n->cluster;
	struct stay *stay, *next;
	struct message *m;

	world_after(c->world, 0, TICK_MS * MS, node_tick, n, NULL);
	if (n->id == c->leader && leader_runs(c))
		step_leases(c, LEASE_TICK, 0);
	if (!n->is_on)
		return;
	if (n->lease && clock_of(n) >= n->until_ms)
		end_lease(n);
	m = message_new(n);
	m->sent_ms = clock_of(n);
	send_message(m, heartbeat_arrives);
	if (!n->is_cut && n->view + 1 < c->nr_history && (c->is_calm || chance(c, 60))) {
		n->view = c->is_calm ? c->nr_history - 1 :
				       world_between(c->world, n->view + 1, c->nr_history - 1);
		n->wake_ms = 0;
	}
	DL_FOREACH_SAFE(n->stays, stay, next) {
		struct run *r = (struct run *)stay;

		if (stay->state == STAY_ARRIVING && r->lease && n->has_agent)
			decide_move(n, r);
		else if (r->has_processes && stay->id.job == CRON &&
			 c->world->now > r->born_us + 300 * MS)
			end_run(n, stay, COPY_FINISHED);
	}
	if (n->has_agent && clock_of(n) >= n->wake_ms)
		step_agent(n);
}

/* ---- faults ---- */

/* The next daemon knows only the runs that have processes, and an old configuration. */
static void stop_agent(struct node *n, bool with_machine)
{
	struct stay *stay, *next;

	DL_FOREACH_SAFE(n->stays, stay, next)
		if (with_machine || stay->state == STAY_ENDED)
			drop_run(n, stay);
	agent_release(&n->agent);
	n->agent = (struct agent){ n->id };
	n->has_agent = false;
	n->view -= world_between(n->cluster->world, 0, MIN(n->view, 8));
	if (with_machine) {
		n->is_on = false;
		n->lease = n->epoch = 0;
	}
}

static void mend(struct node *n)
{
	struct cluster *c = n->cluster;

	n->is_on = n->has_agent = true;
	n->is_cut = false;
	n->wake_ms = 0;
	if (!apply_command(c->config, CMD_node_set_use,
			   &(struct cmd_node_set_use){ n->id, NODE_STORES }))
		publish(c);
}

static void change_wish(struct cluster *c, uint32_t id, enum job_wish wish, bool restarts)
{
	const struct config_job *job = config_job_by_id(c->config, id);
	char name[CONFIG_NAME_MAX];

	memcpy(name, job->name, sizeof(name));
	if (apply_job_change(c->config,
			     (struct wire_job_change){ 0, name, job->revision, (uint8_t)wish,
						       restarts },
			     NULL))
		abort();
	publish(c);
}

static void strike_run(struct node *n, bool moves)
{
	struct stay *stay;

	DL_FOREACH(n->stays, stay) {
		if (stay->state != STAY_RUNNING || !n->has_agent || chance(n->cluster, 40))
			continue;
		if (moves)
			begin_move(n, stay,
				   (uint32_t)world_between(n->cluster->world, 1,
							   n->cluster->nr_nodes));
		else
			end_run(n, stay, COPY_FAILED);
	}
}

static void strike(void *arg)
{
	struct cluster *c = arg;
	struct node *n = &c->nodes[world_between(c->world, 1, c->nr_nodes)];
	const uint64_t kind = world_between(c->world, 0, 16);

	if (c->is_calm)
		return;
	world_after(c->world, 0, world_between(c->world, 1, 1200) * MS, strike, c, NULL);
	world_log(c->world, n->id, "fault %u", (unsigned)kind);
	if (kind <= 1)
		n->is_cut = true;
	else if (kind <= 3)
		stop_agent(n, kind == 3);
	else if (kind == 4 && n->lease)
		end_lease(n);
	else if (kind == 5)
		c->stalled_until = c->world->now + world_between(c->world, 1, 4000) * MS;
	else if (kind == 6)
		depose(c);
	else if (kind >= 7 && kind <= 9)
		strike_run(n, kind != 7);
	else if (kind == 10)
		change_wish(c, (uint32_t)world_between(c->world, DB, WORKERS),
			    chance(c, 30) ? JOB_WISH_STOP : JOB_WISH_RUN, chance(c, 50));
	else if (kind == 11 && !apply_command(c->config, CMD_node_set_use,
					      &(struct cmd_node_set_use){ n->id, NODE_DRAINED }))
		publish(c);
	else
		mend(n);
	if (c->leader == n->id && (n->is_cut || !n->is_on))
		depose(c);
}

/* ---- a seed ---- */

static void set_up(struct cluster *c)
{
	const struct wire_job_definition cron = { .restart = JOB_RESTART_NEVER,
						  .every_s = EVERY_S };

	c->nr_nodes = (uint32_t)world_between(c->world, 2, NODES_MAX);
	c->loss_ppm = (uint32_t)world_between(c->world, 0, 100000);
	c->late_ppm = (uint32_t)world_between(c->world, 0, 100000);
	c->config = cluster_of(c->nr_nodes);
	c->config->level = CONFIG_JOB_LEVEL;
	if (add_job(c->config, 0, "db", (struct wire_job_definition){ 0 }) ||
	    add_job(c->config, 0, "web",
		    (struct wire_job_definition){ .after = "db", .apart = "db" }) ||
	    add_job(c->config, 0, "workers", (struct wire_job_definition){ .count = 2 }) ||
	    apply_job_change(c->config,
			     (struct wire_job_change){ 0, "cron", .schedule_from = DATE }, &cron))
		abort();
	publish(c);
	for (uint32_t id = 1; id <= c->nr_nodes; id++) {
		c->nodes[id] = (struct node){ c,
					      id,
					      true,
					      false,
					      true,
					      .agent = { id },
					      .skew_s = world_between(c->world, 0, 10) };
		world_start(c->world, id);
		world_after(c->world, 0, world_between(c->world, 1, TICK_MS * MS), node_tick,
			    &c->nodes[id], NULL);
	}
	elect(c);
	strike(c);
}

static bool all_run(const struct cluster *c)
{
	const struct stay *stay;
	size_t nr = 0;

	for (uint32_t id = 1; id <= c->nr_nodes; id++)
		DL_FOREACH(c->nodes[id].stays, stay)
			nr += stay->id.job != CRON && stay->state == STAY_RUNNING &&
			      copy_is_ready(c->config, config_copy_by_id(c->config, stay->id));
	return nr == 4 && c->last_occurrence >= date_of(c) - 3 * (uint64_t)EVERY_S;
}

static void calm_down(struct cluster *c)
{
	uint64_t at_ms = STORM_MS + 8000; /* no late message is left then */

	c->is_calm = true;
	for (uint32_t id = 1; id <= c->nr_nodes; id++)
		mend(&c->nodes[id]);
	for (uint32_t id = DB; id <= WORKERS; id++)
		change_wish(c, id, JOB_WISH_RUN, false);
	do
		world_run(c->world, (at_ms += 1000) * MS);
	while (!all_run(c) && at_ms < STORM_MS + CALM_MS);
	if (!all_run(c))
		sim_fail(&c->sim, "not all jobs run although the faults have ended");
}

bool declared_sim_run(const struct sim_conf *conf, struct sim_result *ret_result)
{
	struct cluster *c = calloc(1, sizeof(*c));
	bool ok;

	assert(c);
	c->world = &c->sim.world;
	c->ignores_lease = conf->scenario && !strcmp(conf->scenario, "lease-ignored");
	world_init(c->world, conf->seed, conf->trace);
	set_up(c);
	world_run(c->world, STORM_MS * MS);
	calm_down(c);

	ok = !c->sim.failed;
	*ret_result = (struct sim_result){ .virtual_us = c->world->now, .nr_calls = c->nr_runs };
	snprintf(ret_result->why, sizeof(ret_result->why), "%s", c->sim.why);
	world_release(c->world);
	for (uint32_t id = 1; id <= c->nr_nodes; id++)
		stop_agent(&c->nodes[id], true);
	for (size_t i = 0; i < c->nr_history; i++)
		config_unref(c->history[i]);
	free((void *)c->history);
	lease_leader_release(&c->leases);
	config_unref(c->config);
	free(c);
	return ok;
}
