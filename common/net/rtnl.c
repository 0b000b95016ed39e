/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/net/rtnl.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/net/netns.h"

#define ANSWER_MAX 32768

struct rtnl {
	struct mnl_socket *sock;
	int protocol;
	uint32_t seq;
	_Alignas(struct nlmsghdr) char request[RTNL_REQUEST_MAX];
	_Alignas(struct nlmsghdr) char answer[ANSWER_MAX];
};

static int open_socket(void *ctx)
{
	struct rtnl *rtnl = ctx;

	rtnl->sock = mnl_socket_open2(rtnl->protocol, SOCK_CLOEXEC);
	return !rtnl->sock || mnl_socket_bind(rtnl->sock, 0, MNL_SOCKET_AUTOPID) ? -errno : 0;
}

int rtnl_new(int ns, struct rtnl **ret_rtnl)
{
	return rtnl_new_for(ns, NETLINK_ROUTE, ret_rtnl);
}

int rtnl_new_for(int ns, int protocol, struct rtnl **ret_rtnl)
{
	struct rtnl *rtnl = calloc(1, sizeof(*rtnl));
	int r;

	if (!rtnl)
		return -ENOMEM;
	rtnl->protocol = protocol;
	r = netns_run(ns, open_socket, rtnl);
	if (r)
		rtnl_free(rtnl);
	else
		*ret_rtnl = rtnl;
	return r;
}

void rtnl_free(struct rtnl *rtnl)
{
	if (rtnl && rtnl->sock)
		mnl_socket_close(rtnl->sock);
	free(rtnl);
}

void rtnl_free_p(struct rtnl **rtnl)
{
	rtnl_free(*rtnl);
}

struct nlmsghdr *rtnl_begin(struct rtnl *rtnl, uint16_t type, uint16_t flags)
{
	struct nlmsghdr *h = mnl_nlmsg_put_header(memset(rtnl->request, 0, sizeof(rtnl->request)));

	h->nlmsg_type = type;
	h->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | flags;
	h->nlmsg_seq = ++rtnl->seq;
	return h;
}

/* Both kinds of last message begin with the error number. */
static int status_of(const struct nlmsghdr *h)
{
	int status = 0;

	if (mnl_nlmsg_get_payload_len(h) >= sizeof(status))
		memcpy(&status, mnl_nlmsg_get_payload(h), sizeof(status));
	return status;
}

/* Not mnl_cb_run(): it gives up in the middle of a dump during which something has changed. */
int rtnl_send(struct rtnl *rtnl, void (*fn)(void *ctx, const struct nlmsghdr *answer), void *ctx)
{
	const struct nlmsghdr *h = (const void *)rtnl->request;

	if (mnl_socket_sendto(rtnl->sock, h, h->nlmsg_len) < 0)
		return -errno;
	for (;;) {
		int left = (int)mnl_socket_recvfrom(rtnl->sock, rtnl->answer, sizeof(rtnl->answer));

		if (left < 0 && errno != EINTR)
			return -errno;
		for (h = (const void *)rtnl->answer; mnl_nlmsg_ok(h, left);
		     h = mnl_nlmsg_next(h, &left)) {
			if (h->nlmsg_seq != rtnl->seq)
				continue;
			if (h->nlmsg_type == NLMSG_ERROR || h->nlmsg_type == NLMSG_DONE)
				return status_of(h);
			if (fn)
				fn(ctx, h);
		}
	}
}

/* The attribute TYPE among those from FIRST to END; NULL if it is missing or shorter than MIN_LEN.
 */
static const struct nlattr *find_in(const void *first, const void *end, uint16_t type,
				    size_t min_len)
{
	for (const struct nlattr *a = first;
	     mnl_attr_ok(a, (int)((const char *)end - (const char *)a)); a = mnl_attr_next(a))
		if (mnl_attr_get_type(a) == type && mnl_attr_get_payload_len(a) >= min_len)
			return a;
	return NULL;
}

static const void *end_of(const struct nlattr *a)
{
	return (const char *)a + mnl_attr_get_len(a);
}

static const struct nlattr *find(const struct nlmsghdr *h, size_t header_len, uint16_t type,
				 size_t min_len)
{
	return find_in(mnl_nlmsg_get_payload_offset(h, header_len), mnl_nlmsg_get_payload_tail(h),
		       type, min_len);
}

static uint32_t find_u32(const struct nlmsghdr *h, size_t header_len, uint16_t type)
{
	const struct nlattr *a = find(h, header_len, type, sizeof(uint32_t));

	return a ? mnl_attr_get_u32(a) : 0;
}

static struct ip ip_of(const struct nlattr *a, int family)
{
	if (!a || !ip_size(family) || mnl_attr_get_payload_len(a) != ip_size(family))
		return (struct ip){ 0 };
	return ip_from_bytes(family, mnl_attr_get_payload(a));
}

static void copy_text(const struct nlattr *a, char *ret_text, size_t size)
{
	if (a)
		snprintf(ret_text, size, "%.*s", mnl_attr_get_payload_len(a), mnl_attr_get_str(a));
}

static void put_ip(struct nlmsghdr *h, uint16_t type, const struct ip *ip)
{
	if (ip->family)
		mnl_attr_put(h, type, ip_size(ip->family), ip->bytes);
}

/* ---- links ---- */

static struct nlmsghdr *begin_link(struct rtnl *rtnl, uint16_t type, int link)
{
	struct nlmsghdr *h = rtnl_begin(rtnl, type, 0);
	struct ifinfomsg *info = mnl_nlmsg_put_extra_header(h, sizeof(*info));

	info->ifi_index = link;
	return h;
}

static void read_link(void *ctx, const struct nlmsghdr *h)
{
	const struct ifinfomsg *info = mnl_nlmsg_get_payload(h);
	const struct nlattr *mac = find(h, sizeof(*info), IFLA_ADDRESS, MAC_LEN);
	const struct nlattr *more = find(h, sizeof(*info), IFLA_LINKINFO, 0);
	struct rtnl_link *link = ctx;

	*link = (struct rtnl_link){
		.index = info->ifi_index,
		.flags = info->ifi_flags,
		.type = info->ifi_type,
		.mtu = find_u32(h, sizeof(*info), IFLA_MTU),
		.parent = (int)find_u32(h, sizeof(*info), IFLA_LINK),
	};
	copy_text(find(h, sizeof(*info), IFLA_IFNAME, 1), link->name, sizeof(link->name));
	copy_text(find(h, sizeof(*info), IFLA_IFALIAS, 1), link->alias, sizeof(link->alias));
	if (mac)
		memcpy(link->mac, mnl_attr_get_payload(mac), MAC_LEN);
	if (more)
		copy_text(find_in(mnl_attr_get_payload(more), end_of(more), IFLA_INFO_KIND, 1),
			  link->kind, sizeof(link->kind));
}

int rtnl_link_by_name(struct rtnl *rtnl, const char *name, struct rtnl_link *ret_link)
{
	if (strlen(name) >= IF_NAMESIZE)
		return -ENODEV;
	mnl_attr_put_strz(begin_link(rtnl, RTM_GETLINK, 0), IFLA_IFNAME, name);
	return rtnl_send(rtnl, read_link, ret_link);
}

int rtnl_link_by_index(struct rtnl *rtnl, int link, struct rtnl_link *ret_link)
{
	begin_link(rtnl, RTM_GETLINK, link);
	return rtnl_send(rtnl, read_link, ret_link);
}

int rtnl_link_set_up(struct rtnl *rtnl, int link, bool up)
{
	struct ifinfomsg *info = mnl_nlmsg_get_payload(begin_link(rtnl, RTM_SETLINK, link));

	info->ifi_change = IFF_UP;
	info->ifi_flags = up ? IFF_UP : 0;
	return rtnl_send(rtnl, NULL, NULL);
}

int rtnl_link_set_mtu(struct rtnl *rtnl, int link, unsigned mtu)
{
	mnl_attr_put_u32(begin_link(rtnl, RTM_SETLINK, link), IFLA_MTU, mtu);
	return rtnl_send(rtnl, NULL, NULL);
}

int rtnl_link_delete(struct rtnl *rtnl, int link)
{
	begin_link(rtnl, RTM_DELLINK, link);
	return rtnl_send(rtnl, NULL, NULL);
}

/* ---- addresses ---- */

static int change_address(struct rtnl *rtnl, uint16_t type, int link, const struct ip *address)
{
	struct nlmsghdr *h = rtnl_begin(rtnl, type,
					type == RTM_NEWADDR ? NLM_F_CREATE | NLM_F_REPLACE : 0);
	struct ifaddrmsg *msg = mnl_nlmsg_put_extra_header(h, sizeof(*msg));
	struct ip broadcast = ip_last(address);

	msg->ifa_family = address->family;
	msg->ifa_prefixlen = address->prefix;
	msg->ifa_index = (uint32_t)link;
	msg->ifa_scope = link == RTNL_LOOPBACK ? RT_SCOPE_HOST : RT_SCOPE_UNIVERSE;
	msg->ifa_flags = address->family == AF_INET6 ? IFA_F_NODAD : 0;
	put_ip(h, IFA_LOCAL, address);
	put_ip(h, IFA_ADDRESS, address);
	if (address->family == AF_INET && address->prefix < 31)
		put_ip(h, IFA_BROADCAST, &broadcast);
	return rtnl_send(rtnl, NULL, NULL);
}

int rtnl_address_add(struct rtnl *rtnl, int link, const struct ip *address)
{
	return change_address(rtnl, RTM_NEWADDR, link, address);
}

int rtnl_address_delete(struct rtnl *rtnl, int link, const struct ip *address)
{
	return change_address(rtnl, RTM_DELADDR, link, address);
}

struct address_walk {
	void (*fn)(void *ctx, int link, const struct ip *address);
	void *ctx;
};

static void read_address(void *ctx, const struct nlmsghdr *h)
{
	const struct ifaddrmsg *msg = mnl_nlmsg_get_payload(h);
	const struct nlattr *local = find(h, sizeof(*msg), IFA_LOCAL, 0);
	/* With both attributes, IFA_ADDRESS is the peer of a point-to-point link. */
	struct ip ip = ip_of(local ? local : find(h, sizeof(*msg), IFA_ADDRESS, 0),
			     msg->ifa_family);
	const struct address_walk *walk = ctx;

	ip.prefix = msg->ifa_prefixlen;
	if (ip.family)
		walk->fn(walk->ctx, (int)msg->ifa_index, &ip);
}

int rtnl_each_address(struct rtnl *rtnl, void (*fn)(void *ctx, int link, const struct ip *address),
		      void *ctx)
{
	mnl_nlmsg_put_extra_header(rtnl_begin(rtnl, RTM_GETADDR, NLM_F_DUMP),
				   sizeof(struct ifaddrmsg));
	return rtnl_send(rtnl, read_address, &(struct address_walk){ fn, ctx });
}

/* ---- routes ---- */

static int change_route(struct rtnl *rtnl, uint16_t type, uint16_t flags,
			const struct rtnl_route *route)
{
	struct nlmsghdr *h = rtnl_begin(rtnl, type, flags);
	struct rtmsg *msg = mnl_nlmsg_put_extra_header(h, sizeof(*msg));
	struct ip to = ip_first(&route->to);

	msg->rtm_family = to.family;
	msg->rtm_dst_len = to.prefix;
	msg->rtm_table = RT_TABLE_MAIN;
	msg->rtm_protocol = RTPROT_STATIC;
	msg->rtm_type = RTN_UNICAST;
	msg->rtm_scope = route->via.family ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK;
	/* The gateway need not be in a network of the link's addresses. */
	msg->rtm_flags = route->via.family == AF_INET ? RTNH_F_ONLINK : 0;
	put_ip(h, RTA_DST, &to);
	put_ip(h, RTA_GATEWAY, &route->via);
	put_ip(h, RTA_PREFSRC, &route->source);
	mnl_attr_put_u32(h, RTA_OIF, (uint32_t)route->link);
	if (route->metric)
		mnl_attr_put_u32(h, RTA_PRIORITY, route->metric);
	return rtnl_send(rtnl, NULL, NULL);
}

int rtnl_route_add(struct rtnl *rtnl, const struct rtnl_route *route)
{
	return change_route(rtnl, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, route);
}

int rtnl_route_delete(struct rtnl *rtnl, const struct rtnl_route *route)
{
	return change_route(rtnl, RTM_DELROUTE, 0, route);
}

struct route_walk {
	void (*fn)(void *ctx, const struct rtnl_route *route);
	void *ctx;
};

static void read_route(void *ctx, const struct nlmsghdr *h)
{
	const struct rtmsg *msg = mnl_nlmsg_get_payload(h);
	const struct nlattr *hops = find(h, sizeof(*msg), RTA_MULTIPATH, sizeof(struct rtnexthop));
	const struct route_walk *walk = ctx;
	int family = msg->rtm_family;
	struct rtnl_route route = {
		.to = ip_of(find(h, sizeof(*msg), RTA_DST, 0), family),
		.via = ip_of(find(h, sizeof(*msg), RTA_GATEWAY, 0), family),
		.source = ip_of(find(h, sizeof(*msg), RTA_PREFSRC, 0), family),
		.link = (int)find_u32(h, sizeof(*msg), RTA_OIF),
		.metric = find_u32(h, sizeof(*msg), RTA_PRIORITY),
	};

	if (msg->rtm_table != RT_TABLE_MAIN || msg->rtm_type != RTN_UNICAST || !ip_size(family))
		return;
	if (hops) {
		const struct rtnexthop *hop = mnl_attr_get_payload(hops);

		route.link = hop->rtnh_ifindex;
		route.via =
			ip_of(find_in(hop + 1, (const char *)hop + hop->rtnh_len, RTA_GATEWAY, 0),
			      family);
	}
	route.to.family = (uint8_t)family;
	route.to.prefix = msg->rtm_dst_len;
	walk->fn(walk->ctx, &route);
}

int rtnl_each_route(struct rtnl *rtnl, void (*fn)(void *ctx, const struct rtnl_route *route),
		    void *ctx)
{
	mnl_nlmsg_put_extra_header(rtnl_begin(rtnl, RTM_GETROUTE, NLM_F_DUMP),
				   sizeof(struct rtmsg));
	return rtnl_send(rtnl, read_route, &(struct route_walk){ fn, ctx });
}
