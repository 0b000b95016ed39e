/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/job_link.h"

#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <linux/inet_diag.h>
#include <linux/net_namespace.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/net/neighbour.h"
#include "common/net/ruleset.h"
#include "common/net/uplink.h"
#include "common/net/netns.h"

#define NODE_SIDE_PREFIX "cfs" /* the job's MAC address follows */

/* The node knows the job's namespace by this id plus the index of its own link to the job. */
#define NAMESPACE_ID_BASE 0x4c000000u

#define UNMUTE \
	"add table netdev cfs_mute; delete table netdev cfs_mute\n" \
	"add table inet cfs_mute; delete table inet cfs_mute\n"
#define MUTE_LINK \
	"table netdev cfs_mute {\n" \
	"chain in { type filter hook ingress device " JOB_SIDE " priority -500; policy drop; }\n" \
	"chain out { type filter hook egress device " JOB_SIDE " priority -500; policy drop; }\n" \
	"}\n"
/* A packet that got as far as the link would ask for a neighbour, and ask again a second later. */
#define MUTE_OUTPUT \
	"table inet cfs_mute {\n" \
	"chain out { type filter hook output priority -500; oifname " JOB_SIDE " drop; }\n" \
	"}\n"

int job_ips_parse(const char *text, struct job_ips *ret_ips)
{
	struct job_ips ips = { 0 };

	while (*text) {
		size_t len = strcspn(text, " ");
		char word[IP_TEXT_MAX];

		if (ips.nr == JOB_IPS_MAX || len >= sizeof(word))
			return -EINVAL;
		snprintf(word, sizeof(word), "%.*s", (int)len, text);
		if (strchr(word, '/') || ip_parse(word, &ips.v[ips.nr++]))
			return -EINVAL;
		text += len + (text[len] == ' ');
	}
	if (ips.v[0].family == ips.v[1].family)
		return -EINVAL;
	*ret_ips = ips;
	return 0;
}

const char *job_ips_format(const struct job_ips *ips, char ret_text[JOB_IPS_TEXT_MAX])
{
	snprintf(ret_text, (size_t)JOB_IPS_TEXT_MAX, "%s%s%s", IP_TEXT(&ips->v[0]),
		 ips->nr > 1 ? " " : "", ips->nr > 1 ? IP_TEXT(&ips->v[1]) : "");
	return ret_text;
}

static bool has_family(const struct job_link *l, int family)
{
	return l->ips.v[0].family == family || l->ips.v[1].family == family;
}

static bool is_link_local(const struct ip *ip)
{
	return ip->family == AF_INET6 && ip->bytes[0] == 0xfe && (ip->bytes[1] & 0xc0) == 0x80;
}

static void name_node_side(const struct job_link *l, char ret_name[IF_NAMESIZE])
{
	const uint8_t *m = l->mac;

	snprintf(ret_name, IF_NAMESIZE, NODE_SIDE_PREFIX "%02x%02x%02x%02x%02x%02x", m[0], m[1],
		 m[2], m[3], m[4], m[5]);
}

/* ---- requests ---- */

static struct nlmsghdr *begin_macvlan(struct rtnl *rtnl, uint16_t flags, struct ifinfomsg info,
				      uint32_t mode)
{
	struct nlmsghdr *h = rtnl_begin(rtnl, RTM_NEWLINK, flags);
	struct nlattr *outer, *inner;

	memcpy(mnl_nlmsg_put_extra_header(h, sizeof(info)), &info, sizeof(info));
	outer = mnl_attr_nest_start(h, IFLA_LINKINFO);
	mnl_attr_put_strz(h, IFLA_INFO_KIND, "macvlan");
	inner = mnl_attr_nest_start(h, IFLA_INFO_DATA);
	mnl_attr_put_u32(h, IFLA_MACVLAN_MODE, mode);
	mnl_attr_nest_end(h, inner);
	mnl_attr_nest_end(h, outer);
	return h;
}

static int set_mode(const struct job_link *l, uint32_t mode)
{
	_cleanup_rtnl_ struct rtnl *job = NULL;
	int r = rtnl_new(l->ns, &job);

	if (r)
		return r;
	begin_macvlan(job, 0, (struct ifinfomsg){ .ifi_index = l->index }, mode);
	return rtnl_send(job, NULL, NULL);
}

static int fix_neighbour(struct rtnl *rtnl, int link, const struct ip *ip, const uint8_t *mac)
{
	struct nlmsghdr *h = rtnl_begin(rtnl, RTM_NEWNEIGH, NLM_F_CREATE | NLM_F_REPLACE);
	struct ndmsg *msg = mnl_nlmsg_put_extra_header(h, sizeof(*msg));

	*msg = (struct ndmsg){ .ndm_family = ip->family,
			       .ndm_ifindex = link,
			       .ndm_state = NUD_PERMANENT };
	mnl_attr_put(h, NDA_DST, ip_size(ip->family), ip->bytes);
	mnl_attr_put(h, NDA_LLADDR, MAC_LEN, mac);
	return rtnl_send(rtnl, NULL, NULL);
}

/* A kernel without IPv6 lacks some, and the link works without them. */
static void set_option(int ns, const char *family, const char *link, const char *name,
		       const char *value)
{
	char path[96];

	snprintf(path, sizeof(path), "%s/conf/%s/%s", family, link, name);
	netns_set(ns, path, value);
}

/* ---- creation ---- */

struct creation {
	struct job_link *l;
	struct rtnl *node, *job;
	const uint8_t *mac;
	struct rtnl_link node_side;
	bool via_router; /* which routes are being copied */
	int error;
};

static int find_uplink(struct creation *c)
{
	for (size_t i = 0; i < c->l->ips.nr; i++) {
		struct uplink uplink;
		int r = uplink_find(&c->l->ips.v[i], &uplink);

		if (r)
			return r;
		if (i && uplink.link.index != c->l->uplink)
			return -EXDEV;
		c->l->uplink = uplink.link.index;
		c->l->ips.v[i].prefix = uplink.network.prefix;
	}
	return 0;
}

static int make_job_side(struct creation *c)
{
	struct job_link *l = c->l;
	struct nlmsghdr *h = begin_macvlan(c->node, NLM_F_CREATE | NLM_F_EXCL,
					   (struct ifinfomsg){ 0 }, MACVLAN_MODE_VEPA);
	struct rtnl_link link;
	int r;

	if (!rtnl_link_by_name(c->job, JOB_SIDE, &link))
		return -EEXIST;
	/*
	 * The kernel makes JOB_SIDE of this. Linux 6.12 would look for that name itself among the
	 * node's links, and refuse it if the node has one too.
	 */
	mnl_attr_put_strz(h, IFLA_IFNAME, "eth%d");
	mnl_attr_put_u32(h, IFLA_LINK, (uint32_t)l->uplink);
	mnl_attr_put_u32(h, IFLA_NET_NS_FD, (uint32_t)l->ns);
	if (c->mac)
		mnl_attr_put(h, IFLA_ADDRESS, MAC_LEN, c->mac);
	r = rtnl_send(c->node, NULL, NULL) ?: rtnl_link_by_name(c->job, JOB_SIDE, &link);
	if (r)
		return r;
	l->index = link.index;
	memcpy(l->mac, link.mac, MAC_LEN);
	/* The job has only the addresses that move with it. */
	set_option(l->ns, "ipv6", JOB_SIDE, "accept_ra", "0");
	set_option(l->ns, "ipv6", JOB_SIDE, "accept_dad", "0");
	set_option(l->ns, "ipv6", JOB_SIDE, "disable_ipv6", has_family(l, AF_INET6) ? "0" : "1");
	return 0;
}

static int mute_new(struct creation *c)
{
	c->l->is_muted = true;
	return ruleset_new(c->l->ns, &c->l->rules) ?:
		       ruleset_apply(c->l->rules, MUTE_LINK MUTE_OUTPUT);
}

static int add_addresses(struct creation *c)
{
	int r = rtnl_link_set_up(c->job, c->l->index, true);

	for (size_t i = 0; i < c->l->ips.nr && !r; i++)
		r = rtnl_address_add(c->job, c->l->index, &c->l->ips.v[i]);
	return r;
}

static void copy_route(void *ctx, const struct rtnl_route *route)
{
	struct creation *c = ctx;
	struct rtnl_route copy = { route->to, route->via, .link = c->l->index,
				   .metric = route->metric };

	if (!c->error && route->link == c->l->uplink && has_family(c->l, route->to.family) &&
	    !is_link_local(&route->to) && c->via_router == (route->via.family != 0))
		c->error = rtnl_route_add(c->job, &copy);
}

/* A router must be reachable before a route can name it. */
static int copy_routes(struct creation *c)
{
	int r = rtnl_each_route(c->node, copy_route, c);

	c->via_router = true;
	return r ?: rtnl_each_route(c->node, copy_route, c) ?: c->error;
}

/* Without ARP it never answers for the node's addresses in the uplink's place. */
static int make_node_side(struct creation *c)
{
	struct ifinfomsg info = { .ifi_flags = IFF_NOARP, .ifi_change = IFF_NOARP };
	struct nlmsghdr *h = begin_macvlan(c->node, NLM_F_CREATE | NLM_F_EXCL, info,
					   MACVLAN_MODE_BRIDGE);
	char name[IF_NAMESIZE];
	int r;

	name_node_side(c->l, name);
	mnl_attr_put_strz(h, IFLA_IFNAME, name);
	mnl_attr_put_u32(h, IFLA_LINK, (uint32_t)c->l->uplink);
	/* With an address of its own choice, udev would replace it. */
	mnl_attr_put(h, IFLA_ADDRESS, MAC_LEN, c->node_side.mac);
	r = rtnl_send(c->node, NULL, NULL) ?: rtnl_link_by_name(c->node, name, &c->node_side);
	if (r)
		return r;
	c->l->node_side = c->node_side.index;
	/* The node would get the LAN's broadcasts twice. */
	set_option(NETNS_HERE, "ipv4", name, "rp_filter", "1");
	set_option(NETNS_HERE, "ipv6", name, "accept_ra", "0");
	set_option(NETNS_HERE, "ipv6", name, "addr_gen_mode", "1");
	set_option(NETNS_HERE, "ipv6", name, "disable_ipv6",
		   has_family(c->l, AF_INET6) ? "0" : "1");
	return rtnl_link_set_up(c->node, c->l->node_side, true);
}

/* For job_links_sweep(). This fails if another program has given the namespace an id first. */
static void number_namespace(struct creation *c)
{
	struct nlmsghdr *h = rtnl_begin(c->node, RTM_NEWNSID, 0);

	mnl_nlmsg_put_extra_header(h, sizeof(struct rtgenmsg));
	mnl_attr_put_u32(h, NETNSA_FD, (uint32_t)c->l->ns);
	mnl_attr_put_u32(h, NETNSA_NSID, NAMESPACE_ID_BASE + (uint32_t)c->l->node_side);
	rtnl_send(c->node, NULL, NULL);
}

static void introduce_node_address(void *ctx, int link, const struct ip *address)
{
	struct creation *c = ctx;

	if (!c->error && link == c->l->uplink && has_family(c->l, address->family))
		c->error = fix_neighbour(c->job, c->l->index, address, c->node_side.mac);
}

static int introduce(struct creation *c)
{
	int r = rtnl_each_address(c->node, introduce_node_address, c) ?: c->error;

	number_namespace(c);
	for (size_t i = 0; i < c->l->ips.nr && !r; i++)
		r = fix_neighbour(c->node, c->l->node_side, &c->l->ips.v[i], c->l->mac);
	return r;
}

static int open_sender(struct creation *c)
{
	c->l->sender = netns_socket(c->l->ns, AF_PACKET, SOCK_RAW, 0);
	return c->l->sender < 0 ? c->l->sender : 0;
}

static int open_namespace(struct creation *c)
{
	if (c->l->ns < 0 || getrandom(c->node_side.mac, MAC_LEN, 0) != MAC_LEN)
		return -errno;
	c->node_side.mac[0] = 2; /* locally administered, unicast */
	return rtnl_new(NETNS_HERE, &c->node) ?: rtnl_new(c->l->ns, &c->job);
}

int job_link_create(int ns, const struct job_ips *ips, const uint8_t *mac,
		    struct job_link **ret_link, const char **ret_step)
{
	static const struct {
		int (*run)(struct creation *c);
		const char *name;
	} steps[] = {
		{ open_namespace, "open the job's network namespace" },
		{ find_uplink, "find one link to the networks of the addresses" },
		{ make_job_side, "create a macvlan link" },
		{ mute_new, "filter the link with nftables, which needs Linux 5.16" },
		{ add_addresses, "give the link its addresses" },
		{ copy_routes, "copy the node's routes" },
		{ make_node_side, "create the node's link to the job" },
		{ introduce, "connect the node and the job" },
		{ open_sender, "open a packet socket" },
	};
	struct creation c = { .l = malloc(sizeof(*c.l)), .mac = mac };
	int r = 0;

	*ret_step = steps[0].name;
	if (!c.l)
		return -ENOMEM;
	*c.l = (struct job_link){ .ns = fcntl(ns, F_DUPFD_CLOEXEC, 0), .ips = *ips, .sender = -1 };
	for (size_t i = 0; i < ARRAY_LEN(steps) && !r; i++) {
		*ret_step = steps[i].name;
		r = steps[i].run(&c);
	}
	rtnl_free(c.node);
	rtnl_free(c.job);
	*ret_link = c.l;
	return r;
}

/* Root may have added addresses in the job. The first of each family is the one that moves. */
static void take_address(void *ctx, int link, const struct ip *address)
{
	struct job_link *l = ctx;

	if (link == l->index && !is_link_local(address) && !has_family(l, address->family))
		l->ips.v[l->ips.nr++] = *address;
}

void job_link_close(struct job_link *l)
{
	ruleset_free(l->rules);
	cleanup_close_p(&l->sender);
	cleanup_close_p(&l->ns);
	free(l);
}

static int find_links(struct job_link *l)
{
	_cleanup_rtnl_ struct rtnl *node = NULL;
	_cleanup_rtnl_ struct rtnl *job = NULL;
	char name[IF_NAMESIZE];
	struct rtnl_link link;
	int r = rtnl_new(l->ns, &job) ?: rtnl_link_by_name(job, JOB_SIDE, &link);

	if (r || strcmp(link.kind, "macvlan") != 0)
		return r ? r : -ENODEV;
	l->index = link.index;
	l->uplink = link.parent;
	memcpy(l->mac, link.mac, MAC_LEN);
	name_node_side(l, name);
	if (!rtnl_new(NETNS_HERE, &node) && !rtnl_link_by_name(node, name, &link))
		l->node_side = link.index;
	return rtnl_each_address(job, take_address, l);
}

int job_link_open(int ns, struct job_link **ret_link)
{
	struct job_link *l = malloc(sizeof(*l));
	int r;

	if (!l)
		return -ENOMEM;
	*l = (struct job_link){ .ns = fcntl(ns, F_DUPFD_CLOEXEC, 0), .sender = -1 };
	r = l->ns < 0 ? -errno : find_links(l);
	r = r ?: ruleset_new(l->ns, &l->rules) ?: open_sender(&(struct creation){ .l = l });
	/* Fails if the table does not exist. */
	l->is_muted = !r && !ruleset_apply(l->rules, "list table netdev cfs_mute");
	if (r)
		job_link_close(l);
	else
		*ret_link = l;
	return r;
}

/* ---- deletion ---- */

static void delete_in(int ns, int link)
{
	_cleanup_rtnl_ struct rtnl *rtnl = NULL;

	if (link && !rtnl_new(ns, &rtnl))
		rtnl_link_delete(rtnl, link);
}

/* Closed connections can keep a namespace, and so its link, alive for minutes. */
void job_link_delete(struct job_link *l)
{
	delete_in(l->ns, l->index);
	delete_in(NETNS_HERE, l->node_side);
	job_link_close(l);
}

/* The job has ended while no cfs-migrated ran, so only its id still leads to its namespace. */
static void delete_abandoned(struct rtnl *node, int node_side)
{
	struct nlmsghdr *h = rtnl_begin(node, RTM_DELLINK, 0);

	mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
	mnl_attr_put_u32(h, IFLA_TARGET_NETNSID, NAMESPACE_ID_BASE + (uint32_t)node_side);
	mnl_attr_put_strz(h, IFLA_IFNAME, JOB_SIDE);
	rtnl_send(node, NULL, NULL);
	rtnl_link_delete(node, node_side);
}

void job_links_sweep(bool (*keep)(void *ctx, int node_side), void *ctx)
{
	const size_t prefix = strlen(NODE_SIDE_PREFIX), digits = 2 * (size_t)MAC_LEN;
	_cleanup_rtnl_ struct rtnl *node = NULL;
	struct if_nameindex *all = rtnl_new(NETNS_HERE, &node) ? NULL : if_nameindex();
	struct rtnl_link link;

	for (const struct if_nameindex *i = all; i && i->if_index; i++)
		if (!strncmp(i->if_name, NODE_SIDE_PREFIX, prefix) &&
		    strspn(i->if_name + prefix, "0123456789abcdef") == digits &&
		    !rtnl_link_by_index(node, (int)i->if_index, &link) &&
		    !strcmp(link.kind, "macvlan") && !keep(ctx, link.index))
			delete_abandoned(node, link.index);
	if (all)
		if_freenameindex(all);
}

/* ---- use ---- */

/* In VEPA mode, the other macvlans of the node look for its MAC address on the LAN. */
int job_link_mute(struct job_link *l)
{
	l->is_muted = true;
	return ruleset_apply(l->rules, UNMUTE MUTE_LINK MUTE_OUTPUT) ?:
								       set_mode(l, MACVLAN_MODE_VEPA);
}

static int change_routes(const struct job_link *l,
			 int (*change)(struct rtnl *rtnl, const struct rtnl_route *route))
{
	_cleanup_rtnl_ struct rtnl *node = NULL;
	int r = rtnl_new(NETNS_HERE, &node);

	for (size_t i = 0; i < l->ips.nr && !r; i++) {
		struct rtnl_route route = { ip_from_bytes(l->ips.v[i].family, l->ips.v[i].bytes),
					    .link = l->node_side };
		struct uplink uplink;

		if (!uplink_find(&route.to, &uplink))
			route.source = uplink.own;
		r = change(node, &route);
	}
	return r;
}

int job_link_unmute(struct job_link *l)
{
	l->is_muted = false;
	return ruleset_apply(l->rules, UNMUTE)		?:
		       set_mode(l, MACVLAN_MODE_BRIDGE) ?:
							  change_routes(l, rtnl_route_add);
}

int job_link_announce(const struct job_link *l)
{
	int r = 0;

	for (size_t i = 0; i < l->ips.nr && !r; i++)
		r = neighbour_announce(l->sender, l->index, l->mac, &l->ips.v[i]);
	return r;
}

/* If this fails, the routes go with the link a moment later. */
void job_link_leave(const struct job_link *l)
{
	change_routes(l, rtnl_route_delete);
}

bool job_link_is_up(const struct job_link *l)
{
	_cleanup_rtnl_ struct rtnl *job = NULL;
	struct rtnl_link link;

	return !rtnl_new(l->ns, &job) && !rtnl_link_by_index(job, l->index, &link) &&
	       link.flags & IFF_UP;
}

static void count_undelivered(void *ctx, const struct nlmsghdr *h)
{
	const struct inet_diag_msg *msg = mnl_nlmsg_get_payload(h);

	*(int *)ctx += !msg->idiag_inode && msg->idiag_wqueue;
}

int job_link_undelivered(const struct job_link *l)
{
	static const uint8_t families[] = { AF_INET, AF_INET6 };
	_cleanup_rtnl_ struct rtnl *diag = NULL;
	int nr = 0, r = rtnl_new_for(l->ns, NETLINK_SOCK_DIAG, &diag);

	/* An IPv6 socket can have an IPv4 peer. */
	for (size_t i = 0; i < ARRAY_LEN(families) && !r; i++) {
		struct inet_diag_req_v2 *req =
			mnl_nlmsg_put_extra_header(rtnl_begin(diag, SOCK_DIAG_BY_FAMILY,
							      NLM_F_DUMP),
						   sizeof(*req));

		req->sdiag_family = families[i];
		req->sdiag_protocol = IPPROTO_TCP;
		req->idiag_states = 1 << TCP_FIN_WAIT1 | 1 << TCP_CLOSING | 1 << TCP_LAST_ACK;
		r = rtnl_send(diag, count_undelivered, &nr);
	}
	return r ? r : nr;
}
