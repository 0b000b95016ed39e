/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which deaths would stop a cluster, and the remedy. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/status/health.h"

enum { NODES_MAX = 1000 };

static struct config *c;
static struct health_map map;

static void release(void)
{
	config_unref(c);
}

TestSuite(health, .fini = release);

static struct config_node *node(uint32_t id)
{
	return &c->nodes[id - 1];
}

static void choose(uint32_t self)
{
	bool up[NODES_MAX];

	for (size_t i = 0; i < c->nr_nodes; i++)
		up[i] = c->nodes[i].state == NODE_UP;
	health_choose(c, up, self, true, &map);
}

/* A letter a node: V votes, n does not; v and d are the same and down. All ports are unknown. */
static void cluster(const char *nodes)
{
	config_unref(c);
	c = config_new();
	for (uint32_t i = 0; nodes[i]; i++)
		*config_add_node(c, i + 1) = (struct config_node){
			.id = i + 1,
			.voter = nodes[i] == 'V' || nodes[i] == 'v',
			.state = nodes[i] == 'V' || nodes[i] == 'n' ? NODE_UP : NODE_DOWN,
		};
	choose(1);
}

/* Nodes 1 to NR_MEMBERS have copies; node 1 serves. */
static struct config_fs *filesystem(uint32_t id, size_t nr_members, size_t nr_in_sync)
{
	struct config_fs *fs = config_add_fs(c, id);

	*fs = (struct config_fs){ .id = id,
				  .server = nr_members > 0,
				  .copies = 3,
				  .members = { 1, 2, 3 },
				  .nr_members = nr_members,
				  .in_sync = { 1, 2, 3 },
				  .nr_in_sync = nr_in_sync };
	return fs;
}

static void set(uint32_t from, uint32_t to, unsigned port, enum port_state state)
{
	for (size_t f = 0; f < map.nr_sources; f++)
		for (size_t t = 0; t < map.nr_targets; t++)
			if ((!from || map.ids[f] == from) && map.ids[t] == to && f != t)
				map.states[f][t][port] = (uint8_t)state;
}

static void firewall(uint32_t at, unsigned port)
{
	set(0, at, port, PORT_SILENT);
}

/* "NODE/FS:REMEDY OTHER" for each risk, without the blank. */
static const char *risks(void)
{
	static const char *const remedies[] = { "join",	  "start", "connect", "space",	 "disk",
						"copies", "wait",  "only",    "replace", "drain" };
	static char text[512];
	struct health_risk *r;
	size_t nr, len = 0;

	cr_assert_eq(health_judge(c, &map, &r, &nr), 0);
	text[0] = 0;
	for (size_t i = 0; i < nr; i++)
		len += (size_t)sprintf(text + len, "%s%u/%u:%s%.0u", i ? " " : "", r[i].node,
				       r[i].fs, remedies[r[i].remedy], r[i].other);
	free(r);
	return text;
}

Test(health, voters_by_their_number)
{
	static const char *const cases[][2] = {
		{ "V", "1/0:join" },
		{ "nV", "2/0:join" },
		{ "VV", "1/0:join 2/0:join" },
		{ "Vnd", "1/0:start3" },
		{ "Vnn", "1/0:wait" },
		{ "VVV", "" },
		{ "VVVd", "" },
		{ "VvV", "1/0:start2 3/0:start2" },
		{ "VvVd", "1/0:start2 3/0:start2" },
		{ "VvVn", "1/0:replace2 3/0:replace2" },
		{ "VVVVv", "" },
		{ "VVVvv", "1/0:only5 2/0:only5 3/0:only5" },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		cluster(cases[i][0]);
		cr_expect_str_eq(risks(), cases[i][1], "%s: %s", cases[i][0], risks());
	}
}

Test(health, a_firewall_keeps_nodes_from_voting)
{
	cluster("Vnn");
	firewall(2, PORT_CLUSTER);
	cr_assert_str_eq(risks(), "1/0:connect2");
	cluster("VvVn");
	firewall(4, PORT_CLUSTER);
	cr_assert_str_eq(risks(), "1/0:start2 3/0:start2", "waiting would not help");
}

Test(health, a_voter_behind_a_firewall_is_as_good_as_dead)
{
	cluster("VVV");
	firewall(2, PORT_MIGRATE);
	firewall(2, PORT_FILES);
	cr_assert_str_eq(risks(), "");
	firewall(2, PORT_CLUSTER);
	cr_assert_str_eq(risks(), "1/0:connect2 3/0:connect2");
	cluster("VVVVV");
	firewall(2, PORT_CLUSTER);
	cr_assert_str_eq(risks(), "");
}

Test(health, one_direction_of_one_link_makes_the_third_voter_needed)
{
	cluster("VVV");
	set(1, 3, PORT_CLUSTER, PORT_REFUSED);
	cr_assert_str_eq(risks(), "2/0:connect3");
	set(1, 3, PORT_CLUSTER, 99);
	cr_assert_str_eq(risks(), "", "a state of a newer version is unknown");
}

Test(health, filesystems_with_one_replica)
{
	cluster("VVV");
	filesystem(1, 3, 3);
	filesystem(2, 1, 1)->copies = 1;
	filesystem(3, 3, 1);
	filesystem(4, 0, 0); /* an external one */
	filesystem(5, 1, 1)->copies = 1;
	cr_assert_str_eq(risks(), "1/2:copies 1/5:copies 1/3:wait2");
}

Test(health, why_there_is_no_second_replica)
{
	cluster("VdVV");
	filesystem(1, 2, 2);
	cr_assert_str_eq(risks(), "1/1:start2", "it is dead and not yet out of the set");
	filesystem(1, 2, 1)->copies = 2;
	cr_assert_str_eq(risks(), "1/1:drain2", "a new node would get no copy");
	cluster("VVV");
	filesystem(1, 2, 1);
	node(2)->disk_full = true;
	cr_assert_str_eq(risks(), "1/1:space2");
	firewall(1, PORT_FILES);
	cr_assert_str_eq(risks(), "1/1:connect1");
	cluster("VVV");
	filesystem(1, 1, 1);
	node(2)->use = node(3)->use = NODE_WITNESS;
	cr_assert_str_eq(risks(), "1/1:join");
}

Test(health, a_replica_that_nobody_reaches_does_not_count)
{
	cluster("VVV");
	filesystem(1, 2, 2);
	firewall(2, PORT_FILES);
	cr_assert_str_eq(risks(), "1/1:connect2");
	set(1, 2, PORT_FILES, PORT_OPEN);
	cr_assert_str_eq(risks(), "1/1:connect2", "the dead one relays nothing");
	set(3, 2, PORT_FILES, PORT_OPEN);
	cr_assert_str_eq(risks(), "");
}

Test(health, a_large_cluster_is_sampled)
{
	char nodes[NODES_MAX + 1] = "";

	memset(nodes, 'n', NODES_MAX);
	memset(nodes + 100, 'd', 100);
	memcpy(nodes + 900, "VVV", 3);
	cluster(nodes);
	filesystem(1, 0, 0)->server = 700;
	choose(500);
	cr_assert(map.nr_targets == HEALTH_TARGETS_MAX && map.nr_sources == HEALTH_SOURCES_MAX);
	cr_assert_arr_eq(map.ids, ((uint32_t[]){ 500, 901, 902, 903, 700, 1 }),
			 6 * sizeof(uint32_t));
	choose(200);
	cr_assert_eq(map.ids[map.nr_targets], 200, "this node is asked even when it is down");
}

Test(health, a_node_that_knows_only_dead_voters)
{
	_cleanup_config_ struct config *known = NULL;

	cluster("Vd");
	known = config_copy(c);
	cluster("VdVV");
	c->version = 9;
	cr_assert_not(health_is_left_behind(known, c, 2));
	node(1)->state = NODE_DOWN;
	cr_assert(health_is_left_behind(known, c, 2));
	cr_assert_not(health_is_left_behind(c, c, 2));
	node(2)->state = NODE_UP;
	cr_assert_not(health_is_left_behind(known, c, 2), "its cfsd follows the leader");
}
