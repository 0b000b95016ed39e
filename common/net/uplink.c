/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/net/uplink.h"

#include <errno.h>
#include <net/if_arp.h>

#include "common/net/netns.h"

struct search {
	const struct ip *ip;
	struct rtnl_route best;
	struct ip own;
	bool is_own;
};

/* Routes, not addresses: an address from DHCPv6 has no prefix. Host routes lead to other jobs. */
static void take_route(void *ctx, const struct rtnl_route *route)
{
	struct search *s = ctx;

	if (route->via.family || !route->to.prefix || !ip_in_network(s->ip, &route->to) ||
	    route->to.prefix == 8 * ip_size(route->to.family))
		return;
	if (route->to.prefix > s->best.to.prefix ||
	    (route->to.prefix == s->best.to.prefix && route->metric < s->best.metric))
		s->best = *route;
}

static void take_address(void *ctx, int link, const struct ip *address)
{
	struct search *s = ctx;

	s->is_own |= !ip_compare(address, s->ip);
	if (!s->own.family && link == s->best.link && ip_in_network(address, &s->best.to))
		s->own = *address;
}

int uplink_find(const struct ip *ip, struct uplink *ret_uplink)
{
	_cleanup_rtnl_ struct rtnl *node = NULL;
	struct search s = { .ip = ip };
	struct rtnl_link link;
	int r = rtnl_new(NETNS_HERE, &node);

	r = r ? r : rtnl_each_route(node, take_route, &s);
	if (!r && !s.best.link)
		r = -ENETUNREACH;
	r = r ? r : rtnl_link_by_index(node, s.best.link, &link);
	r = r ? r : rtnl_each_address(node, take_address, &s);
	if (r)
		return r;
	if (link.type != ARPHRD_ETHER)
		return -ENETUNREACH;
	*ret_uplink = (struct uplink){ link, s.best.to,
				       s.best.source.family ? s.best.source : s.own };
	return 0;
}

bool uplink_node_has(const struct ip *ip)
{
	_cleanup_rtnl_ struct rtnl *node = NULL;
	struct search s = { .ip = ip };

	return !rtnl_new(NETNS_HERE, &node) && !rtnl_each_address(node, take_address, &s) &&
	       s.is_own;
}

bool uplink_reserves(const struct uplink *uplink, const struct ip *ip)
{
	struct ip first = ip_first(&uplink->network), last = ip_last(&uplink->network);

	return !ip_compare(ip, &first) || (ip->family == AF_INET && !ip_compare(ip, &last));
}
