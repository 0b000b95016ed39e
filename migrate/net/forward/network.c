/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/network.h"

#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <linux/if_tun.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/proc.h"
#include "migrate/net/inet_raw.h"
#include "common/net/rtnl.h"
#include "common/net/ruleset.h"
#include "common/net/netns.h"

#define DEVICE "home"
/* These addresses are reserved for such purposes. */
#define NEXT_HOP_V4 "192.0.0.8"
#define NEXT_HOP_V6 "100::1"

enum { ROUTES_MAX = 1024, LARGEST_MTU = 65535, TCP_V4_HEADERS = 40, TCP_V6_HEADERS = 60 };
enum { ROUTE_WAIT_MS = 1000, TIME_WAIT_S = 60 };
/* The numbers are wire format. */
enum { ITEM_ADDRESS = 0, ITEM_ROUTE = 1 };

struct item {
	uint8_t kind;
	struct ip ip, source;
	uint32_t metric, mtu;
};

unsigned network_setting(const char *name, unsigned fallback)
{
	_cleanup_free_ char *text = NULL;

	if (proc_load(AT_FDCWD, PROC_PATH("sys/net/ipv4/%s", name), &text))
		return fallback;
	return (unsigned)strtoul(strchr(text, '\t') ? strchr(text, '\t') : text, NULL, 10);
}

/* ---- the gateway ---- */

struct survey {
	struct {
		struct ip ip;
		int link;
	} addresses[CLAIMS_ADDRESSES_MAX];
	struct rtnl_route routes[ROUTES_MAX];
	size_t nr_addresses, nr_routes;
};

static bool is_forwarded(const struct ip *ip)
{
	const struct inet_end end = inet_end_make(ip->family, ip->bytes, 0);

	return !inet_end_is_loopback(&end) && !inet_end_is_link_local(&end) &&
	       !inet_end_is_multicast(&end);
}

static void note_address(void *ctx, int link, const struct ip *ip)
{
	struct survey *s = ctx;

	if (!is_forwarded(ip) || s->nr_addresses == ARRAY_LEN(s->addresses))
		return;
	s->addresses[s->nr_addresses].ip = *ip;
	s->addresses[s->nr_addresses++].link = link;
}

/* The last places are for the default routes, which make up for the routes that are left out. */
static void note_route(void *ctx, const struct rtnl_route *route)
{
	const struct inet_end to = inet_end_make(route->to.family, route->to.bytes, 0);
	struct survey *s = ctx;

	if ((is_forwarded(&route->to) || inet_end_is_multicast(&to)) &&
	    s->nr_routes < ROUTES_MAX - (route->to.prefix ? 16u : 0))
		s->routes[s->nr_routes++] = *route;
}

/* The job has all addresses on one device, so each route must name the one that its link gives. */
static struct ip source_of(const struct survey *s, const struct rtnl_route *route)
{
	struct ip found = route->source;

	for (size_t i = 0; i < s->nr_addresses && !route->source.family; i++) {
		const struct ip *ip = &s->addresses[i].ip;

		if (s->addresses[i].link != route->link || ip->family != route->to.family)
			continue;
		if (ip_in_network(route->via.family ? &route->via : &route->to, ip))
			return *ip;
		if (!found.family)
			found = *ip;
	}
	return found;
}

static void put_item(struct wire_writer *w, const struct item *item)
{
	wire_put_u8(w, &item->kind);
	wire_put_bytes(w, &item->ip, sizeof(item->ip));
	wire_put_bytes(w, &item->source, sizeof(item->source));
	wire_put_u32(w, &item->metric);
	wire_put_u32(w, &item->mtu);
}

int network_describe(struct wire_writer *w, struct claims *claims)
{
	uint32_t unprivileged = network_setting("ip_unprivileged_port_start", IPPORT_RESERVED);
	_cleanup_free_ struct survey *s = calloc(1, sizeof(*s));
	_cleanup_rtnl_ struct rtnl *rtnl = NULL;
	int r = s ? rtnl_new(NETNS_HERE, &rtnl) : -ENOMEM;

	r = r ? r : rtnl_each_address(rtnl, note_address, s);
	r = r ? r : rtnl_each_route(rtnl, note_route, s);
	if (r)
		return r;
	wire_put_u32(w, &unprivileged);
	claims->nr_addresses = s->nr_addresses;
	for (size_t i = 0; i < s->nr_addresses; i++) {
		const struct ip *ip = &s->addresses[i].ip;

		claims->addresses[i] = inet_end_make(ip->family, ip->bytes, 0);
		put_item(w, &(struct item){ ITEM_ADDRESS, .ip = *ip });
	}
	for (size_t i = 0; i < s->nr_routes; i++) {
		const struct rtnl_route *route = &s->routes[i];
		struct rtnl_link link;

		if (!rtnl_link_by_index(rtnl, route->link, &link))
			put_item(w, &(struct item){ ITEM_ROUTE, route->to, source_of(s, route),
						    route->metric, link.mtu });
	}
	return w->err;
}

/* ---- the job ---- */

int network_open_tun(int ns)
{
	_cleanup_close_ int tun = netns_open(ns, "/dev/net/tun", O_RDWR | O_NONBLOCK);
	struct ifreq request = { .ifr_name = DEVICE,
				 .ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR };

	if (tun < 0)
		return tun;
	/* The device and its routes outlive this process. The gateway splits large TCP packets. */
	if (ioctl(tun, TUNSETIFF, &request) || ioctl(tun, TUNSETPERSIST, 1) ||
	    ioctl(tun, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6 | TUN_F_TSO_ECN))
		return -errno;
	return TAKE_FD(tun);
}

static int get_ip(struct wire_reader *r, struct ip *ret_ip)
{
	if ((size_t)(r->end - r->p) < sizeof(*ret_ip))
		return -EBADMSG;
	memcpy(ret_ip, r->p, sizeof(*ret_ip));
	r->p += sizeof(*ret_ip);
	return ret_ip->prefix <= 8 * ip_size(ret_ip->family) ? 0 : -EBADMSG;
}

static int get_item(struct wire_reader *r, struct item *item)
{
	if (wire_get_u8(r, &item->kind) || get_ip(r, &item->ip) || get_ip(r, &item->source) ||
	    wire_get_u32(r, &item->metric) || wire_get_u32(r, &item->mtu) ||
	    !ip_size(item->ip.family))
		return -EBADMSG;
	return 0;
}

/* The route has no MTU, so that datagrams reach the gateway whole. Only TCP's peers learn it. */
static int add_route(struct rtnl *rtnl, int link, const struct item *item)
{
	struct nlmsghdr *h = rtnl_begin(rtnl, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE);
	struct rtmsg *msg = mnl_nlmsg_put_extra_header(h, sizeof(*msg));
	uint32_t headers = item->ip.family == AF_INET ? TCP_V4_HEADERS : TCP_V6_HEADERS;
	struct nlattr *metrics;

	*msg = (struct rtmsg){ .rtm_family = item->ip.family,
			       .rtm_dst_len = item->ip.prefix,
			       .rtm_table = RT_TABLE_MAIN,
			       .rtm_protocol = RTPROT_STATIC,
			       .rtm_scope = RT_SCOPE_LINK,
			       .rtm_type = RTN_UNICAST };
	mnl_attr_put(h, RTA_DST, ip_size(item->ip.family), item->ip.bytes);
	if (item->source.family == item->ip.family)
		mnl_attr_put(h, RTA_PREFSRC, ip_size(item->source.family), item->source.bytes);
	mnl_attr_put_u32(h, RTA_OIF, (uint32_t)link);
	mnl_attr_put_u32(h, RTA_PRIORITY, item->metric);
	if (item->mtu > headers) {
		metrics = mnl_attr_nest_start(h, RTA_METRICS);
		mnl_attr_put_u32(h, RTAX_ADVMSS, item->mtu - headers);
		mnl_attr_nest_end(h, metrics);
	}
	return rtnl_send(rtnl, NULL, NULL);
}

/* Port 0 is for inet_state.c. The chain `host` is for network_add_host(). */
static int add_family_rules(struct rtnl *rtnl, struct ruleset *rules, int link, const char *family,
			    const char *next_hop, const char *multicast)
{
	struct item route = { 0 };
	char commands[512];
	int r = ip_parse(next_hop, &route.ip);

	snprintf(commands, sizeof(commands),
		 "table %s cfs { chain host { }; }\n"
		 "table %s cfs { chain loopback { type filter hook prerouting priority 0;"
		 " meta mark %u accept; meta l4proto != tcp meta l4proto != udp accept;"
		 " th dport 0 accept; %s daddr %s accept; iifname \"" DEVICE "\" accept; jump host;"
		 " socket transparent 0 accept; dup to %s device \"" DEVICE "\"; drop; }; }",
		 family, family, INET_RAW_MARK, family, multicast, next_hop);
	r = r ? r : add_route(rtnl, link, &route);
	if (!r && (r = ruleset_apply(rules, commands)))
		log_error("forward", "cannot set up nftables for a job: %s", ruleset_error(rules));
	return r;
}

static int add_rules(int ns, struct rtnl *rtnl, int link, bool has_v6)
{
	struct ruleset *rules;
	int r = ruleset_new(ns, &rules);

	if (r)
		return r;
	r = add_family_rules(rtnl, rules, link, "ip", NEXT_HOP_V4, "224.0.0.0/4");
	if (!r && has_v6)
		r = add_family_rules(rtnl, rules, link, "ip6", NEXT_HOP_V6, "ff00::/8");
	ruleset_free(rules);
	return r;
}

int network_apply(int ns, const struct wire_blob *description)
{
	struct wire_reader reader = wire_reader_of(description);
	bool has_v6 = !netns_set(ns, "ipv6/conf/" DEVICE "/disable_ipv6", "0");
	_cleanup_rtnl_ struct rtnl *rtnl = NULL;
	struct rtnl_link link = { 0 };
	uint32_t unprivileged = 0, fin_s;
	struct item item;
	char text[16];
	int r = rtnl_new(ns, &rtnl);

	r = r ? r : wire_get_u32(&reader, &unprivileged);
	r = r ? r : rtnl_link_by_name(rtnl, DEVICE, &link);
	r = r ? r : rtnl_link_set_mtu(rtnl, RTNL_LOOPBACK, LARGEST_MTU);
	r = r ? r : rtnl_link_set_mtu(rtnl, link.index, LARGEST_MTU);
	r = r ? r : rtnl_link_set_up(rtnl, link.index, true);
	while (!r && reader.p < reader.end && !(r = get_item(&reader, &item))) {
		if (item.ip.family == AF_INET6 && !has_v6)
			continue;
		if (item.kind == ITEM_ADDRESS)
			r = rtnl_address_add(rtnl, link.index, &item.ip);
		else if (item.kind == ITEM_ROUTE && add_route(rtnl, link.index, &item))
			log_warn("forward", "cannot give a job the route to %s", IP_TEXT(&item.ip));
	}
	snprintf(text, sizeof(text), "%u", unprivileged);
	r = r ? r : netns_set(ns, "ipv4/ip_unprivileged_port_start", text);
	/* The job has few ephemeral ports, so those in TIME_WAIT must be usable again soon. */
	r = r ? r : netns_set(ns, "ipv4/tcp_tw_reuse", "1");
	/*
	 * A closed socket in FIN_WAIT2 must not fall victim to the limit on TIME_WAIT. With this
	 * timeout Linux keeps it whole for the first half of the node's own.
	 */
	fin_s = network_setting("tcp_fin_timeout", TIME_WAIT_S);
	snprintf(text, sizeof(text), "%u",
		 fin_s > TIME_WAIT_S ? fin_s : TIME_WAIT_S + (fin_s + 1) / 2);
	r = r ? r : netns_set(ns, "ipv4/tcp_fin_timeout", text);
	/* Multicast arrives on the device, also from the addresses of the gateway and the host. */
	r = r ? r : netns_set(ns, "ipv4/conf/" DEVICE "/accept_local", "1");
	r = r ? r : netns_set(ns, "ipv4/conf/" DEVICE "/rp_filter", "0");
	r = r ? r : netns_set(ns, "ipv4/conf/all/rp_filter", "0");
	return r ? r : add_rules(ns, rtnl, link.index, has_v6);
}

/* ---- the host ---- */

bool network_find_host(const struct host_addresses *host, const struct inet_end *end)
{
	for (size_t i = 0; i < host->nr; i++)
		if (!memcmp(host->v[i].end.address, end->address, sizeof(end->address)))
			return true;
	return false;
}

static int survey_addresses(int ns, struct survey *s)
{
	_cleanup_rtnl_ struct rtnl *rtnl = NULL;
	int r = s ? rtnl_new(ns, &rtnl) : -ENOMEM;

	return r ? r : rtnl_each_address(rtnl, note_address, s);
}

static bool is_gateways(const struct survey *job, const struct ip *ip)
{
	for (size_t i = 0; i < job->nr_addresses; i++)
		if (job->addresses[i].link != RTNL_LOOPBACK &&
		    !ip_compare(&job->addresses[i].ip, ip))
			return true;
	return false;
}

int network_list_host(int ns, struct host_addresses *ret_host)
{
	_cleanup_free_ struct survey *job = calloc(1, sizeof(*job));
	_cleanup_free_ struct survey *node = calloc(1, sizeof(*node));
	int r = survey_addresses(ns, job) ?: survey_addresses(NETNS_HERE, node);

	if (r)
		return r;
	ret_host->nr = 0;
	for (size_t i = 0; i < node->nr_addresses && ret_host->nr < HOST_ADDRESSES_MAX; i++) {
		const struct ip *ip = &node->addresses[i].ip;

		if (!is_gateways(job, ip))
			ret_host->v[ret_host->nr++] = (struct host_address){
				inet_end_make(ip->family, ip->bytes, 0), node->addresses[i].link
			};
	}
	return 0;
}

/* The address from which the job reaches TO; family 0: it has no route. */
static struct ip source_for(int ns, const struct inet_end *to)
{
	const int family = inet_end_family(to);
	_cleanup_close_ int probe = netns_socket(ns, family, SOCK_DGRAM, 0);
	union inet_sockaddr sa;
	socklen_t len = inet_end_sockaddr(to, family, &sa);
	struct inet_end source;

	if (connect(probe, &sa.any, len) || getsockname(probe, &sa.any, &len))
		return (struct ip){ 0 };
	source = inet_end_of(&sa);
	return ip_from_bytes(family, inet_end_bytes(&source));
}

static int change_local_route(struct rtnl *rtnl, uint16_t type, const struct ip *to,
			      const struct ip *source)
{
	const bool is_new = type == RTM_NEWROUTE;
	struct nlmsghdr *h = rtnl_begin(rtnl, type, is_new ? NLM_F_CREATE | NLM_F_REPLACE : 0);
	struct rtmsg *msg = mnl_nlmsg_put_extra_header(h, sizeof(*msg));

	*msg = (struct rtmsg){ .rtm_family = to->family,
			       .rtm_dst_len = to->prefix,
			       .rtm_table = RT_TABLE_LOCAL,
			       .rtm_protocol = is_new ? RTPROT_STATIC : RTPROT_KERNEL,
			       .rtm_scope = RT_SCOPE_HOST,
			       .rtm_type = RTN_LOCAL };
	mnl_attr_put(h, RTA_DST, ip_size(to->family), to->bytes);
	mnl_attr_put_u32(h, RTA_OIF, RTNL_LOOPBACK);
	if (is_new && source->family)
		mnl_attr_put(h, RTA_PREFSRC, ip_size(source->family), source->bytes);
	return rtnl_send(rtnl, NULL, NULL);
}

/*
 * The route keeps the gateway's address as the source, so a connection to the host can move on.
 * IPv6 binds only the addresses of a link, and adds a route of its own for those a moment later.
 */
static int add_host_address(int ns, struct rtnl *rtnl, const struct inet_end *end)
{
	const struct ip ip = ip_from_bytes(inet_end_family(end), inet_end_bytes(end));
	const struct ip source = source_for(ns, end);
	int r = change_local_route(rtnl, RTM_NEWROUTE, &ip, &source);

	if (r || ip.family == AF_INET)
		return r;
	r = rtnl_address_add(rtnl, RTNL_LOOPBACK, &ip);
	for (int i = 0;
	     !r && i < ROUTE_WAIT_MS && change_local_route(rtnl, RTM_DELROUTE, &ip, NULL); i++)
		usleep(1000);
	return r;
}

/* Only the tunnel knows whether a listener on all addresses has its port on the host (host.h). */
static int divert_wildcards(struct ruleset *rules, const struct inet_end *end)
{
	const struct ip ip = ip_from_bytes(inet_end_family(end), inet_end_bytes(end));
	const char *family = ip.family == AF_INET ? "ip" : "ip6";
	char command[256];

	snprintf(command, sizeof(command),
		 "add rule %s cfs host %s daddr %s socket wildcard 1 dup to %s device \"" DEVICE
		 "\" drop",
		 family, family, IP_TEXT(&ip), ip.family == AF_INET ? NEXT_HOP_V4 : NEXT_HOP_V6);
	return ruleset_apply(rules, command);
}

int network_add_host(int ns, const struct host_addresses *host)
{
	const bool has_v6 = !netns_set(ns, "ipv6/conf/" DEVICE "/disable_ipv6", "0");
	_cleanup_rtnl_ struct rtnl *rtnl = NULL;
	struct ruleset *rules = NULL;
	int r = rtnl_new(ns, &rtnl) ?: ruleset_new(ns, &rules);

	for (size_t i = 0; i < host->nr && !r; i++)
		if (has_v6 || inet_end_family(&host->v[i].end) == AF_INET)
			r = divert_wildcards(rules, &host->v[i].end) ?:
				    add_host_address(ns, rtnl, &host->v[i].end);
	ruleset_free(rules);
	return r;
}

int network_try(int ns)
{
	_cleanup_close_ int tun = network_open_tun(ns);
	static const uint8_t nothing[sizeof(uint32_t)];

	return tun < 0 ? tun : network_apply(ns, &(struct wire_blob){ nothing, sizeof(nothing) });
}

int network_set_ephemeral(int ns, const struct port_set *ports, unsigned nr)
{
	_cleanup_free_ char *reserved = NULL;
	unsigned first = 0, last = 0;
	char range[32];
	size_t len;
	FILE *f = open_memstream(&reserved, &len);
	int r;

	if (!f)
		return -ENOMEM;
	fputs("0", f); /* An empty list could not be written. */
	for (unsigned port = 1; port <= UINT16_MAX; port++) {
		if (!port_set_has(ports, port))
			continue;
		if (last && port > last + 1)
			fprintf(f, ",%u-%u", last + 1, port - 1);
		first = first ? first : port;
		last = port;
	}
	if (fclose(f))
		return -ENOMEM;
	/* Otherwise a loop of short connections would fill all ports within the time for reuse. */
	snprintf(range, sizeof(range), "%u", nr / 4);
	netns_set(ns, "ipv4/tcp_max_tw_buckets", range);
	snprintf(range, sizeof(range), "%u %u", first, last);
	r = netns_set(ns, "ipv4/ip_local_reserved_ports", reserved);
	return r ? r : netns_set(ns, "ipv4/ip_local_port_range", range);
}
