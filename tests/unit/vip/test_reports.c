/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a node reports: whether it serves, whether it can direct, and how idle it is. */
#include <criterion/criterion.h>

#include "common/input.h"
#include "tests/lib/service_config.h"
#include "vip/census.h"
#include "vip/director.h"

static struct config *c;
static struct config_service *s;
static struct vip_node node;
static struct address address;
static struct server server;
static struct director director;
/* The decisions only ask whether the kernel has nftables and IPVS. */
static max_align_t present;

static void set_up(void)
{
	c = cluster_of(2);
	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.100", 80)), 0);
	s = c->services;
	node = (struct vip_node){ .id = 1, .config = c, .now_ms = 1000 };
	node.kernel.ruleset = (void *)&present;
	address = (struct address){ .state = ADDRESS_READY, .link.name = "eth0" };
	server_init(&server, &node);
	director = (struct director){ .node = &node };
}

static void tear_down(void)
{
	config_unref(c);
}

TestSuite(reports, .init = set_up, .fini = tear_down);

/* ---- as a server ---- */

static enum server_state step(void)
{
	server_step(&server, s, &address);
	return server.state;
}

Test(reports, a_server_is_ready_while_something_listens)
{
	cr_assert_eq(step(), SERVER_STARTING);
	cr_assert_eq(server.socket.local.port, 80);
	server.was_looked_at = true;
	cr_assert_eq(step(), SERVER_NOT_LISTENING);
	server.listens = true;
	cr_assert_eq(step(), SERVER_READY);
	server.listens = false;
	cr_assert_eq(step(), SERVER_NOT_LISTENING);
}

Test(reports, a_server_needs_its_address)
{
	server.was_looked_at = server.listens = true;
	address.state = ADDRESS_PROBING;
	cr_assert_eq(step(), SERVER_STARTING);
	address = (struct address){ .state = ADDRESS_TAKEN, .problem = "it is in use" };
	cr_assert_eq(step(), SERVER_UNABLE);
	cr_assert_str_eq(server.problem, "it is in use");
	address.state = ADDRESS_READY;
	cr_assert_eq(step(), SERVER_READY);
	cr_assert_str_empty(server.problem);
}

Test(reports, nat_needs_an_address_of_the_node)
{
	s->forwarding = FORWARD_NAT;
	cr_assert_eq(step(), SERVER_UNABLE);
	cr_assert_str_eq(server.problem, "it needs an address of the service's family on eth0");
}

Test(reports, a_node_that_the_service_does_not_name_only_directs)
{
	s->nodes = (struct wire_u32s){ 1, { 2 } };
	cr_assert_eq(step(), SERVER_ONLY_DIRECTS);
}

/* Sets the results of the checks, and keeps the next one from being due. */
static void checks_have_failed(unsigned nr)
{
	server.was_looked_at = server.listens = true;
	server.revision = s->revision;
	server.check_ms = UINT64_MAX;
	server.nr_failures = nr;
	snprintf(s->check, sizeof(s->check), "false");
	snprintf(server.failure, sizeof(server.failure), "has failed");
}

Test(reports, a_new_server_waits_for_its_first_check)
{
	checks_have_failed(0);
	cr_assert_eq(step(), SERVER_STARTING);
	checks_have_failed(1);
	cr_assert_eq(step(), SERVER_CHECK_FAILS);
	cr_assert_str_eq(server.problem, "its health check has failed");
}

Test(reports, a_ready_server_outlasts_one_failed_check)
{
	server.state = SERVER_READY;
	checks_have_failed(1);
	cr_assert_eq(step(), SERVER_READY);
	checks_have_failed(2);
	cr_assert_eq(step(), SERVER_CHECK_FAILS);
}

/* ---- as a director ---- */

static struct service_report report;

static bool can_direct(void)
{
	report = (struct service_report){ .service = s->id };
	director_report(&director, c->vips, &address, &report);
	return report.flags & REPORT_CAN_DIRECT;
}

Test(reports, a_director_needs_nftables_and_its_address)
{
	cr_assert(can_direct());
	cr_assert_str_empty(report.problem);
	address.state = ADDRESS_PROBING;
	cr_assert_not(can_direct());
	address.state = ADDRESS_READY;
	node.kernel.ruleset = NULL;
	cr_assert_not(can_direct());
	cr_assert_str_eq(report.problem, "its kernel has no nftables");
}

Test(reports, the_engine_ipvs_needs_the_module_and_the_scheduler)
{
	c->vips->engine = ENGINE_IPVS;
	cr_assert_not(can_direct());
	cr_assert_str_eq(report.problem,
			 "this engine needs IPVS, which its kernel lacks (module ip_vs)");
	node.kernel.ipvs = (void *)&present;
	cr_assert(can_direct() && report.flags & REPORT_HAS_IPVS);
	node.missing_schedulers = service_scheduler_bit(s->scheduler);
	cr_assert_not(can_direct());
	cr_assert(strstr(report.problem, "lacks the scheduler"));
}

Test(reports, a_director_that_has_failed_pauses)
{
	director = (struct director){ &node, .failure = "no memory", .failed_until_ms = 1001 };
	cr_assert_not(can_direct());
	cr_assert_str_eq(report.problem, "no memory");
	node.now_ms++;
	cr_assert(can_direct());
}

Test(reports, a_director_that_stops_asks_for_a_successor)
{
	director.phase = DIRECTOR_DIRECTING;
	node.is_stopping = true;
	cr_assert_not(can_direct());
	cr_assert(report.flags & REPORT_DIRECTS);
}

/* ---- idle time ---- */

Test(reports, idle_time_is_an_average_that_never_reaches_zero)
{
	struct census census;
	char line[64];

	census_init(&census, NULL);
	/* Waiting for a disk counts as idle, and a guest's time is part of the user's. */
	census_note_ticks(&census, input_of("cpu  100 0 0 100 0 0 0 0 0 0"));
	census_note_ticks(&census, input_of("cpu  100 0 0 150 50 0 0 0 900 0"));
	cr_assert_eq(census.idle_tenths, 10);
	for (int second = 1; second <= 60; second++) {
		snprintf(line, sizeof(line), "cpu  %d 0 0 150 50 0 0 0 0 0", 100 + 100 * second);
		census_note_ticks(&census, input_of(line));
		cr_assert(second > 1 || census.idle_tenths == 8);
	}
	cr_assert_eq(census.idle_tenths, 1);
}
