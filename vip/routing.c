/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/routing.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <netinet/in.h>
#include <stdio.h>

#include <linux/fib_rules.h>
#include <linux/if_tunnel.h>
#include <linux/rtnetlink.h>

#include "common/net/netns.h"

#define FIRST_TABLE 748000000u /* plus the id of the service */
#define RULE_PRIORITY 7480

static struct nlmsghdr *begin_rule(struct rtnl *rtnl, uint16_t type, int family, uint32_t service)
{
	struct nlmsghdr *h = rtnl_begin(rtnl, type,
					type == RTM_NEWRULE ? NLM_F_CREATE | NLM_F_EXCL : 0);
	struct fib_rule_hdr *rule = mnl_nlmsg_put_extra_header(h, sizeof(*rule));

	rule->family = (uint8_t)family;
	rule->action = FR_ACT_TO_TBL;
	mnl_attr_put_u32(h, FRA_TABLE, FIRST_TABLE + service);
	mnl_attr_put_u32(h, FRA_PRIORITY, RULE_PRIORITY);
	return h;
}

static int add_rule(struct rtnl *rtnl, const struct config_service *s, const struct ip *own)
{
	struct nlmsghdr *h = begin_rule(rtnl, RTM_NEWRULE, own->family, s->id);
	uint16_t port = config_service_server_port(s);
	struct fib_rule_port_range ports = { port, port };
	int r;

	((struct fib_rule_hdr *)mnl_nlmsg_get_payload(h))->src_len =
		(uint8_t)(8 * ip_size(own->family));
	mnl_attr_put(h, FRA_SRC, ip_size(own->family), own->bytes);
	mnl_attr_put_u8(h, FRA_IP_PROTO, s->protocol);
	mnl_attr_put(h, FRA_SPORT_RANGE, sizeof(ports), &ports);
	r = rtnl_send(rtnl, NULL, NULL);
	return r == -EEXIST ? 0 : r;
}

/* Begins a request about the default route of the service's table. */
static struct nlmsghdr *begin_route(struct rtnl *rtnl, uint16_t type, int family, uint32_t service)
{
	struct nlmsghdr *h = rtnl_begin(rtnl, type,
					type == RTM_NEWROUTE ? NLM_F_CREATE | NLM_F_REPLACE : 0);
	struct rtmsg *route = mnl_nlmsg_put_extra_header(h, sizeof(*route));

	route->rtm_family = (uint8_t)family;
	route->rtm_protocol = RTPROT_STATIC;
	mnl_attr_put_u32(h, RTA_TABLE, FIRST_TABLE + service);
	return h;
}

int return_route_set(struct rtnl *rtnl, const struct config_service *s, const struct ip *own,
		     int link, const struct ip *director)
{
	struct nlmsghdr *h = begin_route(rtnl, RTM_NEWROUTE, own->family, s->id);
	struct rtmsg *route = mnl_nlmsg_get_payload(h);

	route->rtm_type = director ? RTN_UNICAST : RTN_BLACKHOLE;
	if (director) {
		mnl_attr_put(h, RTA_GATEWAY, ip_size(director->family), director->bytes);
		mnl_attr_put_u32(h, RTA_OIF, (uint32_t)link);
	}
	return rtnl_send(rtnl, NULL, NULL) ?: add_rule(rtnl, s, own);
}

int return_route_delete(struct rtnl *rtnl, int family, uint32_t service)
{
	int r;

	/* There are several after a change of the server's port or address. */
	do {
		begin_rule(rtnl, RTM_DELRULE, family, service);
		r = rtnl_send(rtnl, NULL, NULL);
	} while (!r);
	if (r != -ENOENT)
		return r;
	begin_route(rtnl, RTM_DELROUTE, family, service);
	r = rtnl_send(rtnl, NULL, NULL);
	return r == -ESRCH ? 0 : r;
}

const char *tunnel_name(const struct ip *own, char ret_name[IF_NAMESIZE])
{
	uint32_t hash = own->family;

	for (size_t i = 0; i < ip_size(own->family); i++)
		hash = hash * 257 + own->bytes[i];
	snprintf(ret_name, IF_NAMESIZE, "cfstun%08x", hash);
	return ret_name;
}

static int create_tunnel(struct rtnl *rtnl, const char *name, const struct ip *own)
{
	struct nlmsghdr *h = rtnl_begin(rtnl, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL);
	struct nlattr *info, *data;

	mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
	mnl_attr_put_strz(h, IFLA_IFNAME, name);
	info = mnl_attr_nest_start(h, IFLA_LINKINFO);
	mnl_attr_put_strz(h, IFLA_INFO_KIND, own->family == AF_INET ? "ipip" : "ip6tnl");
	data = mnl_attr_nest_start(h, IFLA_INFO_DATA);
	mnl_attr_put(h, IFLA_IPTUN_LOCAL, ip_size(own->family), own->bytes);
	mnl_attr_put_u8(h, IFLA_IPTUN_PROTO, own->family == AF_INET ? IPPROTO_IPIP : IPPROTO_IPV6);
	mnl_attr_nest_end(h, data);
	mnl_attr_nest_end(h, info);
	return rtnl_send(rtnl, NULL, NULL);
}

int tunnel_set(struct rtnl *rtnl, const struct ip *own)
{
	struct ip host = ip_from_bytes(own->family, own->bytes);
	char name[IF_NAMESIZE], filter[64];
	struct rtnl_link link;
	int r = rtnl_link_by_name(rtnl, tunnel_name(own, name), &link);

	if (r == -ENODEV)
		r = create_tunnel(rtnl, name, own) ?: rtnl_link_by_name(rtnl, name, &link);
	if (r || link.flags & IFF_UP)
		return r;
	/* Answers leave by another link. The loose source check allows that, given an address. */
	snprintf(filter, sizeof(filter), "ipv4/conf/%s/rp_filter", name);
	if (own->family == AF_INET)
		r = netns_set(NETNS_HERE, filter, "2") ?: rtnl_address_add(rtnl, link.index, &host);
	return r ?: rtnl_link_set_up(rtnl, link.index, true);
}
