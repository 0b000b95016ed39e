/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Takes the place of vip/main.c and cluster/member/services.c. Consensus is reduced to its promise:
 * a leader is sure of itself only until the next one begins, and that one has every committed
 * entry.
 */
#include "tests/sim/director_sim.h"

#include <stdlib.h>

#include "cluster/lease/director.h"
#include "tests/lib/service_config.h"

enum { NODES_MAX = 5, STORM_MS = 20000, CALM_MS = 10000, TICK_MS = 20 };

struct node {
	struct cluster *cluster;
	uint32_t id;
	bool is_cut, cannot_direct;
	struct director_holder holder;
	uint64_t awaited; /* the serial of the report whose answer counts; 0: none */
};

struct cluster {
	struct sim sim;
	struct world *world;
	struct config *config;
	uint32_t nr_nodes, leader; /* 0: an election is under way */
	uint64_t term, stalled_until;
	bool is_calm;
	uint32_t loss_ppm, late_ppm;
	struct lease_leader leases;
	struct director_leader directors;
	uint64_t nr_reports;
	struct node nodes[NODES_MAX + 1];
};

/* A report, which becomes its answer; or a proposal. */
struct message {
	struct node *node;
	uint64_t term;
	struct msg_service_report_req req;
	struct wire_writer bytes;
	struct cmd_vip_direct proposal;
};

static struct message *message_new(struct node *n)
{
	struct message *m = calloc(1, sizeof(*m));

	assert(m);
	m->node = n;
	m->term = n->cluster->term;
	wire_writer_init(&m->bytes);
	return m;
}

static void message_free(void *arg)
{
	struct message *m = arg;

	wire_writer_release(&m->bytes);
	free(m);
}

static void send_message(struct message *m, world_fn arrive)
{
	struct cluster *c = m->node->cluster;
	bool is_late = !c->is_calm && world_chance(c->world, c->late_ppm);

	if (m->node->is_cut || (!c->is_calm && world_chance(c->world, c->loss_ppm)))
		message_free(m);
	else
		world_after(c->world, 0, world_between(c->world, 50, (is_late ? 1500 : 3) * MS),
			    arrive, m, message_free);
}

static uint64_t clock_of(const struct cluster *c, uint32_t node)
{
	return world_clock_ms(c->world, node);
}

static uint32_t count_holders(struct cluster *c)
{
	uint32_t nr = 0;

	for (uint32_t id = 1; id <= c->nr_nodes; id++)
		nr += director_holder_count(&c->nodes[id].holder, clock_of(c, id)) != 0;
	return nr;
}

/* ---- the leader ---- */

static bool leader_runs(const struct cluster *c)
{
	return c->leader && c->world->now >= c->stalled_until;
}

static struct director_view view_of(struct cluster *c)
{
	return (struct director_view){ &c->leases, c->config, clock_of(c, c->leader), true };
}

static void step_leases(struct cluster *c, enum lease_event_type type, uint32_t node)
{
	struct lease_event ev = { .type = type, .now_ms = clock_of(c, c->leader), .node = node };
	struct lease_actions out;

	lease_leader_step(&c->leases, &ev, c->config, &out);
	lease_actions_release(&out);
}

static void commit(void *arg)
{
	struct message *m = arg;
	struct cluster *c = m->node->cluster;

	if (m->term == c->term && !apply_command(c->config, CMD_vip_direct, &m->proposal))
		world_log(c->world, 0, "node %u is to direct", m->proposal.node);
	message_free(m);
}

static void leader_tick(void *arg)
{
	struct cmd_vip_direct commands[CONFIG_VIPS_MAX];
	struct cluster *c = arg;
	struct director_view view;

	world_after(c->world, 0, TICK_MS * MS, leader_tick, c, NULL);
	if (!leader_runs(c))
		return;
	for (uint32_t id = 1; id <= c->nr_nodes; id++)
		if (!c->nodes[id].is_cut || id == c->leader)
			step_leases(c, LEASE_HEARTBEAT, id);
	view = view_of(c);
	if (director_leader_tick(&c->directors, &view, commands)) {
		struct message *m = message_new(&c->nodes[c->leader]);

		m->proposal = commands[0];
		send_message(m, commit);
	}
}

static void elect(void *arg)
{
	struct cluster *c = arg;

	c->term++;
	c->stalled_until = 0;
	c->leader = (uint32_t)world_between(c->world, 1, c->nr_nodes);
	world_log(c->world, c->leader, "leads");
	director_leader_release(&c->directors);
	lease_leader_release(&c->leases);
	lease_leader_init(&c->leases, c->leader, &(struct cluster_times)CLUSTER_TIMES_DEFAULT);
	step_leases(c, LEASE_LEAD, 0);
}

/* ---- reports ---- */

static void answer_arrives(void *arg)
{
	struct message *m = arg;
	struct node *n = m->node;

	if (m->req.instance == n->holder.instance && m->req.serial == n->awaited) {
		n->awaited = 0;
		director_holder_answered(&n->holder, &(struct wire_blob){ m->bytes.buf,
									  (uint32_t)m->bytes.len });
	}
	if (count_holders(n->cluster) > 1)
		sim_fail(&n->cluster->sim, "node %u gets the lease while another holds it", n->id);
	message_free(m);
}

static void report_arrives(void *arg)
{
	struct message *m = arg, *answer;
	struct cluster *c = m->node->cluster;
	struct director_view view;

	if (c->leader && !leader_runs(c)) {
		world_after(c->world, 0, c->stalled_until - c->world->now, report_arrives, m,
			    message_free);
		return;
	}
	if (c->leader) {
		view = view_of(c);
		answer = message_new(m->node);
		answer->req = m->req;
		m->req.reports = (struct wire_blob){ m->bytes.buf, (uint32_t)m->bytes.len };
		if (director_leader_hear(&c->directors, &view, m->node->id, &m->req,
					 &answer->bytes))
			sim_fail(&c->sim, "the leader refuses a report");
		send_message(answer, answer_arrives);
	}
	message_free(m);
}

static void node_tick(void *arg)
{
	struct node *n = arg;
	struct cluster *c = n->cluster;
	uint64_t now_ms = clock_of(c, n->id);
	struct message *m;

	world_after(c->world, 0, DIRECTOR_REPORT_MS * MS, node_tick, n, NULL);
	if (n->awaited && now_ms < n->holder.sent_ms + DIRECTOR_LEASE_MS)
		return;
	m = message_new(n);
	director_holder_report(&n->holder, now_ms, &m->req);
	n->awaited = m->req.serial;
	service_report_put(&m->bytes, &(struct service_report){
					      .service = c->config->services[0].id,
					      .state = SERVER_READY,
					      .flags = n->cannot_direct ? 0 : REPORT_CAN_DIRECT });
	c->nr_reports++;
	send_message(m, report_arrives);
}

/* ---- faults ---- */

static void restart_daemon(struct node *n)
{
	n->holder = (struct director_holder){ .instance = world_rand(n->cluster->world) | 1 };
	n->awaited = 0;
}

static void strike(void *arg)
{
	struct cluster *c = arg;
	uint64_t id = world_chance(c->world, 600000) ? c->config->vips[0].director : 0;
	struct node *n = &c->nodes[id ?: world_between(c->world, 1, c->nr_nodes)];
	struct config_node *record = &c->config->nodes[n->id - 1];
	uint64_t kind = world_between(c->world, 0, 7);

	if (c->is_calm)
		return;
	world_after(c->world, 0, world_between(c->world, 1, 900) * MS, strike, c, NULL);
	world_log(c->world, n->id, "fault %u", (unsigned)kind);
	if (kind == 0) {
		n->is_cut = true;
	} else if (kind == 1) {
		restart_daemon(n);
	} else if (kind == 2) {
		n->cannot_direct = true;
	} else if (kind == 3) {
		record->use = NODE_DRAINED;
	} else if (kind == 4) {
		c->stalled_until = c->world->now + world_between(c->world, 1, 800) * MS;
	} else if (kind == 5 && c->leader) {
		c->leader = 0;
		world_after(c->world, 0, world_between(c->world, 1, 400 * MS), elect, c, NULL);
	} else {
		n = &c->nodes[world_between(c->world, 1, c->nr_nodes)];
		n->is_cut = n->cannot_direct = false;
		c->config->nodes[n->id - 1].use = NODE_STORES;
	}
}

static void set_up(struct cluster *c)
{
	c->nr_nodes = (uint32_t)world_between(c->world, 2, NODES_MAX);
	c->loss_ppm = (uint32_t)world_between(c->world, 0, 100000);
	c->late_ppm = (uint32_t)world_between(c->world, 0, 100000);
	c->config = cluster_of(c->nr_nodes);
	if (apply_spec(c->config, spec_at("web", "10.0.0.100", 80)))
		abort();
	for (uint32_t id = 1; id <= c->nr_nodes; id++) {
		c->nodes[id] = (struct node){ c, id };
		world_start(c->world, id);
		restart_daemon(&c->nodes[id]);
		world_after(c->world, 0, world_between(c->world, 1, 50 * MS), node_tick,
			    &c->nodes[id], NULL);
	}
	elect(c);
	leader_tick(c);
	strike(c);
}

bool director_sim_run(const struct sim_conf *conf, struct sim_result *ret_result)
{
	struct cluster *c = calloc(1, sizeof(*c));
	bool ok;

	assert(c);
	c->world = &c->sim.world;
	world_init(c->world, conf->seed, conf->trace);
	set_up(c);
	world_run(c->world, STORM_MS * MS);
	c->is_calm = true;
	for (uint32_t id = 1; id <= c->nr_nodes; id++)
		c->nodes[id].is_cut = c->nodes[id].cannot_direct = false;
	world_run(c->world, (STORM_MS + CALM_MS) * MS);
	if (count_holders(c) != 1)
		sim_fail(&c->sim, "no node holds the lease although the faults have ended");

	ok = !c->sim.failed;
	*ret_result = (struct sim_result){ .virtual_us = c->world->now, .nr_calls = c->nr_reports };
	snprintf(ret_result->why, sizeof(ret_result->why), "%s", c->sim.why);
	world_release(c->world);
	director_leader_release(&c->directors);
	lease_leader_release(&c->leases);
	config_unref(c->config);
	free(c);
	return ok;
}
