/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The nftables commands for a service. */
#include <criterion/criterion.h>
#include <netinet/in.h>
#include <stdlib.h>

#include "common/cleanup.h"
#include "vip/rules.h"

static struct config_service service = { 7, .protocol = IPPROTO_TCP, .port = 80,
					 .scheduler = "wrr" };
static struct rtnl_link eth0 = { .name = "eth0", .mac = { 2, 0, 0, 0, 0, 9 } };
/* One that is ready, one that drains, and one that is gone. */
static struct target servers[] = {
	{ 1, .weight = 2, .keeps_flows = true, .report.mac = { 2, 0, 0, 0, 0, 1 } },
	{ 2, .keeps_flows = true, .report.mac = { 2, 0, 0, 0, 0, 2 } },
	{ 3, .report.mac = { 2, 0, 0, 0, 0, 3 } },
};
static struct targets targets = { servers, 3 };
static struct ip ip;
static struct rules rules = { &service, &ip, &eth0, &targets, RULES_FORWARD };

static void set_up(void)
{
	cr_assert_eq(ip_parse("10.0.0.100", &ip), 0);
}

TestSuite(rules, .init = set_up);

static bool has(const char *part)
{
	_cleanup_free_ char *text = rules_text(&rules);

	cr_assert_not_null(text);
	return strstr(text, part) != NULL;
}

Test(rules, a_draining_server_keeps_its_flows_and_gets_no_new_ones)
{
	cr_assert(has("live { 02:00:00:00:00:02 }"));
	cr_assert_not(has("ready { 02:00:00:00:00:02 }"));
	cr_assert(has("members { 02:00:00:00:00:03 }"));
	cr_assert_not(has("live { 02:00:00:00:00:03 }"));
	cr_assert(has("numgen inc mod 2 map { 0 : 02:00:00:00:00:01, 1 : 02:00:00:00:00:01 }"));
}

Test(rules, without_a_ready_server_connections_are_refused)
{
	servers[0].weight = 0;
	cr_assert_not(has("numgen"));
	cr_assert(has("reject with tcp reset"));
	service.protocol = IPPROTO_UDP;
	cr_assert(has("l4proto udp reject\n"));
}

Test(rules, flows_are_lost_only_when_the_table_is_replaced)
{
	cr_assert_not(has("delete table"));
	rules.replaces = true;
	cr_assert(has("delete table netdev cfs_service_7\n"));
}

Test(rules, ipvs_gets_packets_only_when_it_knows_the_flows)
{
	rules.mode = RULES_IPVS;
	cr_assert(has("== syn ip daddr != @lease drop"));
	cr_assert_not(has("packet drop\n") || has("fwd to"));
	rules.lacks_flows = true;
	cr_assert(has("packet drop\n"));
	rules.lacks_flows = false;
	rules.mode = RULES_DROP;
	cr_assert(has("packet drop\n"));
}

Test(rules, connection_tracking_does_not_see_what_ipvs_gets)
{
	cr_assert_not(has("notrack"));
	rules.mode = RULES_IPVS;
	cr_assert(has("ip daddr 10.0.0.100 tcp dport 80 notrack"));
	cr_assert(has("ip saddr 10.0.0.100 tcp sport 80 notrack"));
}

Test(rules, persistence_hashes_the_network_of_a_client)
{
	strcpy(service.scheduler, "sh");
	service.sched_flags = SCHED_PORT;
	cr_assert(has("jhash ip saddr . tcp sport mod"));
	service.persistence_s = 300;
	service.persistence_prefix = 24;
	cr_assert(has("jhash ip saddr & 255.255.255.0 mod"));
	cr_assert(has("update @clients { ip saddr & 255.255.255.0 timeout 300s"));
}

Test(rules, flows_of_ipv6_are_pinned_by_the_end_of_their_address)
{
	const uint8_t client[18] = { 0xfd, [4] = 0xab, [15] = 1, [16] = 4, [17] = 1 };
	_cleanup_free_ char *text = NULL;

	cr_assert_eq(ip_parse("fd00::100", &ip), 0);
	text = rules_flows_text(&rules, client, 1, &servers[0]);
	cr_assert_str_eq(text, "add element netdev cfs_service_7 open { "
			       "0xab0000000000000000000001 . 1025 : 02:00:00:00:00:01 }\n");
}
