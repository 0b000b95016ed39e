/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whom the leader makes the director of an address, and when. tests/sim/director_sim.c has the
 * faults. */
#include <criterion/criterion.h>

#include "cluster/lease/director.h"
#include "tests/lib/service_config.h"

enum { NODES = 3, LEADER = 1, TICK_MS = 10 };

static struct config *c;
static struct lease_leader leases;
static struct director_leader directors;
static uint64_t now_ms;
static struct {
	struct director_holder holder;
	bool is_dead, is_mute;
} nodes[NODES + 1];

static void step_leases(enum lease_event_type type, uint32_t node)
{
	struct lease_actions out;

	lease_leader_step(&leases,
			  &(struct lease_event){ .type = type, .now_ms = now_ms, .node = node }, c,
			  &out);
	lease_actions_release(&out);
}

static void set_up(void)
{
	c = cluster_of(NODES);
	now_ms = 1000;
	lease_leader_init(&leases, LEADER, &(struct cluster_times)CLUSTER_TIMES_DEFAULT);
	step_leases(LEASE_LEAD, 0);
	for (uint32_t id = 1; id <= NODES; id++)
		nodes[id].holder.instance = id;
}

static void tear_down(void)
{
	director_leader_release(&directors);
	lease_leader_release(&leases);
	config_unref(c);
}

TestSuite(director, .init = set_up, .fini = tear_down);

static void report(uint32_t id, const struct director_view *view)
{
	struct msg_service_report_req req = { 0 };
	struct wire_writer reports, grants;

	wire_writer_init(&reports);
	wire_writer_init(&grants);
	for (size_t i = 0; i < c->nr_services; i++)
		service_report_put(&reports,
				   &(struct service_report){ .service = c->services[i].id,
							     .state = SERVER_READY,
							     .flags = REPORT_CAN_DIRECT });
	req.reports = (struct wire_blob){ reports.buf, (uint32_t)reports.len };
	director_holder_report(&nodes[id].holder, now_ms, &req);
	cr_assert_eq(director_leader_hear(&directors, view, id, &req, &grants), 0);
	director_holder_answered(&nodes[id].holder,
				 &(struct wire_blob){ grants.buf, (uint32_t)grants.len });
	wire_writer_release(&reports);
	wire_writer_release(&grants);
}

static void run(uint64_t ms)
{
	for (uint64_t end = now_ms + ms; now_ms < end; now_ms += TICK_MS) {
		const struct director_view view = { &leases, c, now_ms, true };
		struct cmd_vip_direct commands[CONFIG_VIPS_MAX];

		for (uint32_t id = 1; id <= NODES; id++) {
			if (!nodes[id].is_dead)
				step_leases(LEASE_HEARTBEAT, id);
			if (!nodes[id].is_dead && !nodes[id].is_mute)
				report(id, &view);
		}
		for (size_t nr = director_leader_tick(&directors, &view, commands); nr--;)
			cr_assert_eq(apply_command(c, CMD_vip_direct, &commands[nr]), 0);
	}
}

/* The node that may answer for the first address; 0: none. */
static uint32_t holder(void)
{
	uint32_t id = c->vips[0].director;

	return id && now_ms < director_holder_until(&nodes[id].holder, c->vips) ? id : 0;
}

static void start(struct service_spec spec)
{
	cr_assert_eq(apply_spec(c, spec), 0);
	run(DIRECTOR_LEASE_MS);
	cr_assert_eq(holder(), 0, "a removed service may have had the address");
	run(2000);
}

static uint8_t state_of(uint32_t node)
{
	struct service_reports reports = { 0 };
	struct wire_writer w;
	uint8_t state;

	wire_writer_init(&w);
	director_leader_list(&directors, &(struct director_view){ &leases, c, now_ms, true }, NULL,
			     &w);
	cr_assert_eq(service_reports_unpack(&(struct wire_blob){ w.buf, (uint32_t)w.len },
					    &reports),
		     0);
	state = service_report_find(&reports, c->services[0].id, node)->state;
	service_reports_release(&reports);
	wire_writer_release(&w);
	return state;
}

Test(director, a_dead_one_is_replaced_when_its_lease_has_ended_and_does_not_come_back)
{
	start(spec_at("web", "10.0.0.100", 80));
	cr_assert_eq(holder(), 2, "the leader is avoided");
	nodes[2].is_dead = true;
	run(DIRECTOR_LEASE_MS + DIRECTOR_MARGIN_MS - TICK_MS);
	cr_assert_eq(c->vips[0].director, 2);
	run(3 * TICK_MS);
	cr_assert_eq(holder(), 3);
	nodes[2].is_dead = false;
	run(5000);
	cr_assert_eq(holder(), 3);
}

Test(director, a_slow_daemon_on_a_living_node_gets_more_time)
{
	start(spec_at("web", "10.0.0.100", 80));
	nodes[2].is_mute = true;
	run(1500);
	cr_assert_eq(c->vips[0].director, 2);
	cr_assert_eq(holder(), 0);
	run(600);
	cr_assert_eq(holder(), 3);
}

/* Each node is silent for 2.5 s when it is named, as on an overloaded machine. */
Test(director, a_slow_takeover_finishes_in_the_end)
{
	uint64_t awake_ms[NODES + 1] = { 0 }, epoch = VIP_FIRST_EPOCH;

	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.100", 80)), 0);
	for (int i = 0; i < 2000; i++) {
		if (c->vips[0].epoch != epoch)
			awake_ms[c->vips[0].director] = now_ms + 2500;
		epoch = c->vips[0].epoch;
		for (uint32_t id = 1; id <= NODES; id++)
			nodes[id].is_mute = now_ms < awake_ms[id];
		run(TICK_MS);
	}
	cr_assert_neq(holder(), 0);
	cr_assert_lt(epoch, 8);
}

Test(director, a_drained_one_hands_over_without_the_wait)
{
	start(spec_at("web", "10.0.0.100", 80));
	c->nodes[1].use = NODE_DRAINED;
	run(5 * TICK_MS);
	cr_assert_eq(holder(), 3);
}

Test(director, the_last_one_directs_although_it_leads_and_is_drained)
{
	start(spec_at("web", "10.0.0.100", 80));
	c->nodes[0].use = NODE_DRAINED;
	nodes[2].is_dead = nodes[3].is_mute = true;
	run(5000);
	cr_assert_eq(holder(), LEADER);
	cr_assert_eq(state_of(1), SERVER_READY);
	cr_assert_eq(state_of(2), SERVER_DOWN);
	cr_assert_eq(state_of(3), SERVER_SILENT);
}

static uint32_t holder_after_the_others_return(uint16_t port)
{
	nodes[2].is_dead = nodes[3].is_dead = true;
	start(spec_at("web", "10.0.0.100", port));
	cr_assert_eq(holder(), LEADER);
	nodes[2].is_dead = nodes[3].is_dead = false;
	run(5000);
	return holder();
}

Test(director, the_leader_hands_over)
{
	cr_assert_eq(holder_after_the_others_return(80), 2);
}

Test(director, but_not_an_address_whose_connections_it_has_itself)
{
	cr_assert_eq(holder_after_the_others_return(0), LEADER);
}

Test(director, named_ones_go_by_their_order)
{
	struct service_spec spec = spec_at("web", "10.0.0.100", 80);

	spec.vip.directors = (struct wire_u32s){ 2, { 3, 1 } };
	start(spec);
	cr_assert_eq(holder(), 3);
	nodes[3].is_dead = true;
	run(5000);
	cr_assert_eq(holder(), 1);
}

static void start_with_a_slow_favourite(void)
{
	struct service_spec spec = spec_at("web", "10.0.0.100", 80);

	spec.vip.directors = (struct wire_u32s){ 2, { 3, 2 } };
	nodes[3].is_mute = true;
	start(spec);
	cr_assert_eq(c->vips[0].director, 0);
}

Test(director, a_new_address_waits_for_the_preferred_node)
{
	start_with_a_slow_favourite();
	nodes[3].is_mute = false;
	run(100);
	cr_assert_eq(holder(), 3);
}

Test(director, but_not_for_ever)
{
	start_with_a_slow_favourite();
	run(8000);
	cr_assert_eq(holder(), 2);
	nodes[3].is_mute = false;
	run(5000);
	cr_assert_eq(holder(), 2);
}

Test(director, a_new_address_does_not_begin_at_the_leader_because_it_was_ready_first)
{
	nodes[2].is_mute = nodes[3].is_mute = true;
	start(spec_at("web", "10.0.0.100", 80));
	nodes[3].is_mute = false;
	run(100);
	cr_assert_eq(holder(), 3);
	cr_assert_eq(c->vips[0].epoch, VIP_FIRST_EPOCH + 1, "it had another director before");
}

Test(director, the_leader_takes_a_new_address_if_no_other_node_gets_ready)
{
	nodes[2].is_mute = nodes[3].is_mute = true;
	start(spec_at("web", "10.0.0.100", 80));
	run(8000);
	cr_assert_eq(holder(), LEADER);
}

Test(director, a_new_order_moves_it_and_a_node_that_returns_does_not)
{
	start(spec_at("web", "10.0.0.100", 80));
	cr_assert_eq(holder(), 2);
	c->vips[0].directors = (struct wire_u32s){ 2, { 3, 2 } };
	run(100);
	cr_assert_eq(holder(), 3);
	nodes[3].is_dead = true;
	run(2000);
	nodes[3].is_dead = false;
	run(5000);
	cr_assert_eq(holder(), 2);
}

Test(director, addresses_are_spread)
{
	start(spec_at("web", "10.0.0.100", 80));
	cr_assert_eq(apply_spec(c, spec_at("two", "10.0.0.101", 80)), 0);
	run(1000);
	cr_assert_eq(c->vips[1].director, 3);
}
