/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A network namespace is set up from outside, and the caller's own stays as it is. */
#include <criterion/criterion.h>
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/net/rtnl.h"
#include "common/net/ruleset.h"
#include "common/net/netns.h"
#include "migrate/process/tree.h"

static int ns;
static struct rtnl *rtnl;

static void set_up(void)
{
	uint64_t own = tree_namespace(gettid(), "net");

	ns = netns_new();
	if (ns == -EPERM)
		cr_skip_test("needs CAP_SYS_ADMIN");
	cr_assert_eq(rtnl_new(ns, &rtnl), 0);
	cr_assert_eq(rtnl_link_set_up(rtnl, RTNL_LOOPBACK, true), 0);
	cr_assert_eq(tree_namespace(gettid(), "net"), own);
}

static void tear_down(void)
{
	rtnl_free(rtnl);
	close(ns);
}

static struct ip parsed(const char *text)
{
	struct ip ip;

	cr_assert_eq(ip_parse(text, &ip), 0, "%s", text);
	return ip;
}

struct search {
	struct ip wanted;
	int found;
};

static void count_address(void *ctx, int link, const struct ip *address)
{
	struct search *s = ctx;

	s->found += link == RTNL_LOOPBACK && !ip_compare(address, &s->wanted) &&
		    address->prefix == s->wanted.prefix;
}

static void count_route(void *ctx, const struct rtnl_route *route)
{
	count_address(ctx, route->link, &route->to);
}

Test(rtnl, links_addresses_and_routes)
{
	struct rtnl_route route = { .to = parsed("198.51.100.0/24"), .link = RTNL_LOOPBACK };
	struct search address = { parsed("192.0.2.7/24") }, routed = { route.to };
	struct rtnl_link link;

	set_up();
	cr_assert_eq(rtnl_link_by_name(rtnl, "eth0", &link), -ENODEV);
	cr_assert_eq(rtnl_link_set_mtu(rtnl, RTNL_LOOPBACK, 9000), 0);
	cr_assert_eq(rtnl_link_by_name(rtnl, "lo", &link), 0);
	cr_assert(link.index == RTNL_LOOPBACK && link.mtu == 9000 && link.flags & IFF_UP);

	cr_assert_eq(rtnl_address_add(rtnl, RTNL_LOOPBACK, &address.wanted), 0);
	cr_assert_eq(rtnl_each_address(rtnl, count_address, &address), 0);
	cr_assert_eq(address.found, 1);

	cr_assert_eq(rtnl_route_add(rtnl, &route), 0);
	cr_assert_eq(rtnl_each_route(rtnl, count_route, &routed), 0);
	cr_assert_eq(routed.found, 1);
	cr_assert_eq(rtnl_route_delete(rtnl, &route), 0);
	cr_assert_eq(rtnl_route_delete(rtnl, &route), -ESRCH);
	tear_down();
}

static int send_datagram(void)
{
	struct sockaddr_in to = { AF_INET, htons(9), { htonl(INADDR_LOOPBACK) } };
	int fd = netns_socket(ns, AF_INET, SOCK_DGRAM, 0);
	int r = sendto(fd, "x", 1, 0, (struct sockaddr *)&to, sizeof(to)) < 0 ? -errno : 0;

	close(fd);
	return r;
}

Test(rtnl, rules_apply_inside)
{
	struct ruleset *rules;

	set_up();
	cr_assert_eq(ruleset_new(ns, &rules), 0);
	cr_assert_eq(send_datagram(), 0);
	cr_assert_eq(ruleset_apply(rules, "table inet t { chain c { "
					  "type filter hook output priority 0; policy drop; }; }"),
		     0, "%s", ruleset_error(rules));
	cr_assert_eq(send_datagram(), -EPERM);
	cr_assert_eq(ruleset_apply(rules, "delete table inet missing"), -EINVAL);
	cr_assert_str_not_empty(ruleset_error(rules));
	ruleset_free(rules);
	tear_down();
}

Test(ip, parses_and_counts)
{
	static const char *const bad[] = { "",	      "1.2.3",	    "1.2.3.4/", "1.2.3.4/33",
					   "::1/129", "1.2.3.4/-1", "::1%lo" };
	struct ip net = parsed("10.1.2.3/23"), ip = ip_last(&net);

	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		cr_assert_eq(ip_parse(bad[i], &ip), -EINVAL, "%s", bad[i]);
	cr_assert_str_eq(IP_TEXT(&ip), "10.1.3.255");
	cr_assert(ip_in_network(&ip, &net));
	cr_assert(ip_next(&ip));
	cr_assert_str_eq(IP_TEXT(&ip), "10.1.4.0");
	cr_assert_not(ip_in_network(&ip, &net));
	net = parsed("::/0");
	cr_assert_not(ip_in_network(&ip, &net));
	ip = ip_last(&net);
	cr_assert_not(ip_next(&ip));
}
