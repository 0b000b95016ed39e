/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From reports to weights, and from weights to slots. */
#include <criterion/criterion.h>
#include <netinet/in.h>
#include <stdlib.h>

#include "tests/lib/service_config.h"
#include "vip/targets.h"

enum { NODES = 3 };

static struct config *c;
static struct config_service *s;
static struct service_report reports[NODES];
static struct targets t;

static void update(uint64_t now_ms)
{
	targets_update(&t, c, s, &(struct service_reports){ reports, NODES }, now_ms);
}

static void set_up(void)
{
	c = cluster_of(NODES);
	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.100", 80)), 0);
	s = c->services;
	for (unsigned i = 0; i < NODES; i++)
		reports[i] = (struct service_report){ .node = i + 1u,
						      .service = s->id,
						      .state = SERVER_READY,
						      .idle_tenths = 10,
						      .mac = { 2, (uint8_t)i } };
	update(1000);
}

static void tear_down(void)
{
	targets_release(&t);
	config_unref(c);
}

TestSuite(targets, .init = set_up, .fini = tear_down);

Test(targets, weights_follow_settings_load_and_drain)
{
	s->weighted = (struct wire_u32s){ 1, { 1 } };
	s->weights = (struct wire_u32s){ 1, { 3 } };
	s->by_load = true;
	reports[1].idle_tenths = 2;
	c->nodes[2].use = NODE_DRAINED;
	update(1100);
	cr_assert_eq(t.v[0].weight, 30);
	cr_assert_eq(t.v[1].weight, 2);
	cr_assert_eq(t.v[2].weight, 0);
	cr_assert(t.v[2].keeps_flows);
}

Test(targets, a_silent_server_keeps_its_weight_for_a_while)
{
	reports[0] = (struct service_report){ .node = 1, .service = s->id, .state = SERVER_SILENT };
	update(1000 + TARGET_SILENT_MS - 1);
	cr_assert_eq(t.v[0].weight, 1);
	update(1000 + TARGET_SILENT_MS);
	cr_assert_eq(t.v[0].weight, 0);
	cr_assert_eq(t.v[0].report.mac[0], 2);
}

Test(targets, a_server_that_is_down_keeps_only_its_connections_for_a_while)
{
	reports[0].state = SERVER_DOWN;
	update(1100);
	cr_assert(!t.v[0].weight && t.v[0].keeps_flows);
	update(1000 + TARGET_DOWN_MS);
	cr_assert(!t.v[0].keeps_flows);
}

Test(targets, udp_leaves_a_server_that_stops_but_not_one_that_drains)
{
	s->protocol = IPPROTO_UDP;
	reports[0].state = SERVER_NOT_LISTENING;
	c->nodes[1].use = NODE_DRAINED;
	update(1100);
	cr_assert(!t.v[0].keeps_flows && t.v[1].keeps_flows);
}

static int count(const uint32_t *slots, size_t nr, uint32_t target)
{
	int n = 0;

	while (nr--)
		n += slots[nr] == target;
	return n;
}

Test(targets, hashing_follows_the_weights_and_moves_only_what_it_must)
{
	uint32_t before[TARGET_SLOTS_MAX], after[TARGET_SLOTS_MAX];

	t.v[0].weight = 2;
	cr_assert_eq(targets_hash_slots(&t, before), TARGET_SLOTS_MAX);
	cr_assert_lt(abs(count(before, TARGET_SLOTS_MAX, 0) - TARGET_SLOTS_MAX / 2), 50);
	t.v[2].weight = 0;
	cr_assert_eq(targets_hash_slots(&t, after), TARGET_SLOTS_MAX);
	for (size_t i = 0; i < TARGET_SLOTS_MAX; i++)
		cr_assert(before[i] == 2 ? after[i] != 2 : after[i] == before[i]);
	t.v[0].weight = t.v[1].weight = 0;
	cr_assert_eq(targets_hash_slots(&t, after), 0);
}

Test(targets, round_robin_follows_the_weights)
{
	uint32_t slots[TARGET_SLOTS_MAX];

	t.v[0].weight = 0;
	t.v[1].weight = 3;
	cr_assert_eq(targets_turn_slots(&t, true, slots), 4);
	cr_assert_eq(count(slots, 4, 1), 3);
	cr_assert_eq(count(slots, 4, 2), 1);
	cr_assert_eq(targets_turn_slots(&t, false, slots), 2);
	t.v[1].weight = 9000;
	t.v[2].weight = 3000;
	cr_assert_eq(targets_turn_slots(&t, true, slots), TARGET_SLOTS_MAX);
	cr_assert_eq(count(slots, TARGET_SLOTS_MAX, 2), TARGET_SLOTS_MAX / 4);
}
