/* SPDX-License-Identifier: GPL-2.0-or-later */
/* New addresses and names of nodes: the commands, the hints, and the choice of an address. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "cluster/feed/address_hints.h"
#include "cluster/config/config_address.h"
#include "cluster/config/config_service.h"
#include "cluster/identity/own_address.h"
#include "common/bytes.h"
#include "tests/lib/configs.h"

enum { PORT = 7480, NOW = 1000 };

static struct config *c;
static struct address_hints hints;

#define APPLY(name, ...) configs_apply(c, CMD_##name, &(struct cmd_##name){ __VA_ARGS__ })
#define AT(node, host) ((struct node_address){ node, host, PORT })
#define MOVE(...) move((struct node_address[]){ __VA_ARGS__, { 0 } })
#define CHOOSE(...) choose((const char *[]){ __VA_ARGS__, NULL })

static struct ip ip_of(const char *text)
{
	struct ip ip;

	cr_assert_eq(ip_parse(text, &ip), 0);
	return ip;
}

/* Nodes at 10.0.0.1 to 10.0.0.4, a service at .50, and jobs from .100 to .110. */
static void setup(void)
{
	const struct ip first = ip_of("10.0.0.100"), last = ip_of("10.0.0.110");

	c = config_new();
	c->cluster_id = 1;
	c->level = CONFIG_NODE_CHANGE_LEVEL;
	for (uint32_t id = 1; id <= 4; id++) {
		struct config_node *n = config_add_node(c, id);

		snprintf(n->name, sizeof(n->name), "node%u", id);
		snprintf(n->host, sizeof(n->host), "10.0.0.%u", id);
		n->port = PORT;
		n->key[0] = (uint8_t)id;
	}
	cr_assert_eq(APPLY(range_set, config_ip_blob(&first), config_ip_blob(&last)), 0);
	c->vips = calloc(1, sizeof(*c->vips));
	c->vips[c->nr_vips++].ip = ip_of("10.0.0.50");
}

static void teardown(void)
{
	address_hints_release(&hints);
	config_unref(c);
}

TestSuite(node, .init = setup, .fini = teardown);

static int move(const struct node_address *list)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	for (; list->node; list++)
		node_address_put(&w, list);
	r = APPLY(nodes_set_address, wire_blob_of(&w));
	wire_writer_release(&w);
	return r;
}

static const char *host_of(uint32_t node)
{
	return config_node_by_id(c, node)->host;
}

Test(node, only_the_address_changes)
{
	cr_assert_eq(MOVE({ 3, "fd00::3", 9000 }), 0);
	cr_assert_eq(MOVE({ 3, "fd00::3", 9000 }), -EINVAL, "a repeated proposal");
	cr_assert_str_eq(host_of(3), "fd00::3");
	cr_assert_eq(c->nodes[2].port, 9000);
	cr_assert_eq(c->nodes[2].key[0], 3);
	cr_assert_str_eq(c->nodes[2].name, "node3");
}

Test(node, both_commands_need_the_level)
{
	c->level--;
	cr_assert_eq(MOVE(AT(3, "10.0.0.33")), -EOPNOTSUPP);
	cr_assert_eq(APPLY(node_rename, 3, "third"), -EOPNOTSUPP);
}

Test(node, addresses_that_are_refused)
{
	static const char *const hosts[] = { "10.0.0.2", "10.0.0.50", "10.0.0.105", "127.0.0.1",
					     "0.0.0.0",	 "224.0.0.1", "node3",	    "" };

	for (size_t i = 0; i < ARRAY_LEN(hosts); i++)
		cr_assert_eq(MOVE(node_address_make(3, hosts[i], PORT)), -EINVAL, "%s", hosts[i]);
	cr_assert_eq(MOVE({ 3, "10.0.0.2", PORT + 2 }), -EINVAL, "its last port");
	cr_assert_eq(MOVE({ 3, "10.0.0.33", 0 }), -EINVAL);
	cr_assert_eq(MOVE(AT(9, "10.0.0.33")), -EINVAL);
	cr_assert_eq(APPLY(nodes_set_address, { "\3\0\0\0\11ten", 8 }), -EINVAL);
	cr_assert_str_eq(host_of(3), "10.0.0.3");
}

Test(node, three_nodes_rotate)
{
	cr_assert_eq(MOVE(AT(1, "10.0.0.2"), AT(2, "10.0.0.3")), -EINVAL);
	cr_assert_eq(MOVE(AT(1, "10.0.0.2"), AT(2, "10.0.0.3"), AT(3, "10.0.0.1")), 0);
	cr_assert_str_eq(host_of(1), "10.0.0.2");
	cr_assert_str_eq(host_of(2), "10.0.0.3");
	cr_assert_str_eq(host_of(3), "10.0.0.1");
}

Test(node, a_refused_change_blocks_only_those_that_need_it)
{
	cr_assert_eq(MOVE(AT(2, "10.0.0.50"), AT(1, "10.0.0.2"), AT(3, "10.0.0.9"),
			  AT(4, "10.0.0.9"), AT(3, "10.0.0.8")),
		     0);
	cr_assert_str_eq(host_of(1), "10.0.0.1");
	cr_assert_str_eq(host_of(2), "10.0.0.2");
	cr_assert_str_eq(host_of(3), "10.0.0.9");
	cr_assert_str_eq(host_of(4), "10.0.0.4");
}

Test(node, rename)
{
	cr_assert_eq(APPLY(node_rename, 3, "third"), 0);
	cr_assert_eq(APPLY(node_rename, 3, "third"), 0, "a repeated proposal");
	cr_assert_eq(APPLY(node_rename, 3, "Third"), 0);
	cr_assert_eq(APPLY(node_rename, 3, "NODE2"), -EEXIST);
	cr_assert_eq(APPLY(node_rename, 3, "a/b"), -EINVAL);
	cr_assert_eq(APPLY(node_rename, 9, "ninth"), -ENOENT);
	cr_assert_eq(config_node_by_name(c, "Third")->id, 3);
	cr_assert_null(config_node_by_name(c, "node3"));
}

Test(node, only_a_fresh_claim_is_recorded)
{
	struct node_address list[NODE_ADDRESSES_MAX];

	address_hints_note(&hints, c, 1, &AT(2, "10.0.0.22"), NOW);
	address_hints_note(&hints, c, 3, &AT(3, "10.0.0.33"), NOW);
	cr_assert_eq(address_hints_to_record(&hints, c, NOW, list), 1);
	cr_assert_eq(list[0].node, 3);
	cr_assert_eq(address_hints_to_record(&hints, c, NOW + ADDRESS_CLAIM_MS, list), 0);
	cr_assert_str_eq(address_hint_of(&hints, 2, NOW + ADDRESS_CLAIM_MS)->host, "10.0.0.22");
	cr_assert_null(address_hint_of(&hints, 2, NOW + ADDRESS_HINT_MS));
}

Test(node, a_claim_outranks_hearsay_and_can_be_withdrawn)
{
	address_hints_note(&hints, c, 3, &AT(3, "10.0.0.33"), NOW);
	address_hints_note(&hints, c, 1, &AT(3, "10.0.0.44"), NOW);
	address_hints_note(&hints, c, 1, &AT(3, "10.0.0.3"), NOW);
	cr_assert_str_eq(address_claim_of(&hints, 3, NOW)->host, "10.0.0.33");
	address_hints_note(&hints, c, 3, &AT(3, "10.0.0.3"), NOW);
	address_hints_note(&hints, c, 1, &AT(9, "10.0.0.9"), NOW);
	cr_assert_eq(hints.nr, 0);
}

/* The index of the successor of 10.1.0.3, or -1. */
static long choose(const char *const *texts)
{
	const struct node_identity id = { .id = 3, .host = "10.1.0.3", .port = PORT };
	const struct ip *chosen;
	struct ip local[4];
	size_t nr = 0;

	for (; texts[nr]; nr++)
		local[nr] = ip_of(texts[nr]);
	chosen = own_address_choose(c, &id, local, nr);
	return chosen ? chosen - local : -1;
}

Test(node, a_successor_must_be_the_only_one)
{
	cr_assert_eq(CHOOSE("192.168.1.5/24", "10.0.0.33/24", "10.1.0.33/24"), 2);
	cr_assert_eq(CHOOSE("192.168.1.5/24", "10.0.0.33/24"), 1);
	cr_assert_eq(CHOOSE("10.0.0.50/24", "10.0.0.33/24"), 1, "beside a service's address");
	cr_assert_eq(CHOOSE("192.168.1.5/24", "fe80::1/64"), -1);
	cr_assert_eq(CHOOSE("10.1.0.33/24", "10.1.0.34/24", "10.0.0.33/24"), -1);
	cr_assert_eq(CHOOSE("10.0.0.33/24", "10.0.0.34/24"), -1);
}

#define AT_ALL(node, host, others) ((struct node_address){ node, host, PORT, others })

Test(node, other_addresses_are_stored_and_found)
{
	const struct config *decoded = NULL;
	size_t len;
	void *buf;

	cr_assert_eq(MOVE(AT_ALL(2, "10.0.0.2", "10.1.0.2,fd00::2")), 0);
	free(c->vips);
	c->vips = NULL;
	c->nr_vips = 0;
	cr_assert_eq(config_encode(c, &buf, &len), 0);
	cr_assert_eq(config_decode(buf, len, &decoded), 0);
	cr_assert_str_eq(config_other_hosts(decoded, "10.0.0.2", PORT + PORT_MIGRATE),
			 "10.1.0.2,fd00::2");
	cr_assert_null(config_other_hosts(decoded, "10.0.0.2", PORT + PORT_MIGRATE + 1));
	cr_assert_null(config_other_hosts(decoded, "10.0.0.1", PORT));
	config_unref(decoded);
	free(buf);
}

Test(node, each_address_has_one_holder)
{
	const struct ip other = ip_of("10.1.0.2");

	cr_assert_eq(MOVE(AT_ALL(2, "10.0.0.2", "10.1.0.2")), 0);
	cr_assert_eq(MOVE(AT(3, "10.1.0.2")), -EINVAL);
	cr_assert_eq(MOVE(AT_ALL(3, "10.0.0.3", "10.1.0.2")), -EINVAL);
	cr_assert_eq(MOVE(AT_ALL(3, "10.0.0.3", "10.0.0.50")), -EINVAL);
	cr_assert_eq(config_node_at(c, &other)->id, 2);
}

Test(node, a_node_that_keeps_an_address_has_not_moved)
{
	struct node_identity id = { .id = 2 };

	own_address_set(&id, &AT_ALL(2, "10.1.0.2", "10.0.0.2"));
	cr_assert(own_address_is_unrecorded(c, &id));
	cr_assert_not(own_address_has_moved(c, &id));
	own_address_set(&id, &AT_ALL(2, "10.1.0.2", "10.2.0.2"));
	cr_assert(own_address_has_moved(c, &id));
	cr_assert_eq(MOVE(AT_ALL(2, "10.0.0.2", "10.2.0.2")), 0);
	cr_assert_not(own_address_has_moved(c, &id));
}
