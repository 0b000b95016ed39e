/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/router.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if_arp.h>
#include <stdio.h>
#include <sys/ioctl.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/net/netns.h"
#include "common/net/ruleset.h"
#include "migrate/vm/spec.h"

/* The chain `in` comes after that of a muted link. The job's kernel still answers neighbours. */
#define CHAINS \
	"table netdev cfs_vm { chain in { type filter hook ingress device eth0 priority 0\n" \
	"icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept; }; }\n" \
	"table inet cfs_vm { chain out { type filter hook forward priority 0; policy drop; }; }\n"
#define ADDRESS_RULES \
	"add rule netdev cfs_vm in %s daddr %s ether daddr set " VM_GUEST_MAC \
	" fwd to " ROUTER_TAP "\n" \
	"add rule inet cfs_vm out iifname " ROUTER_TAP " %s saddr %s accept\n"
/* NFS and rsh trust a connection from a privileged port. A fragment could hide the header. */
#define USER_RULES \
	"add rule inet cfs_vm out tcp sport < 1024 tcp flags & (syn | ack) == syn drop\n" \
	"add rule inet cfs_vm out meta l4proto tcp ip frag-off & 0x3fff != 0 drop\n" \
	"add rule inet cfs_vm out frag nexthdr != { udp, icmpv6, esp } drop\n"

static const struct {
	int family;
	const char *name, *value;
} settings[] = {
	/* The guest's source address is also an address of this namespace. */
	{ AF_INET, "ipv4/conf/" ROUTER_TAP "/accept_local", "1" },
	{ AF_INET, "ipv4/conf/" ROUTER_TAP "/rp_filter", "0" },
	{ AF_INET, "ipv4/conf/all/rp_filter", "0" },
	/* ARP is answered for every address but the guest's. */
	{ AF_INET, "ipv4/conf/" ROUTER_TAP "/arp_ignore", "1" },
	{ AF_INET, "ipv4/conf/" ROUTER_TAP "/proxy_arp", "1" },
	{ AF_INET, "ipv4/neigh/" ROUTER_TAP "/proxy_delay", "0" },
	{ AF_INET, "ipv4/conf/" ROUTER_TAP "/forwarding", "1" },
	{ AF_INET6, "ipv6/conf/" ROUTER_TAP "/disable_ipv6", "0" },
	{ AF_INET6, "ipv6/conf/all/forwarding", "1" },
	/* The LAN must not take the job for a router. */
	{ AF_INET6, "ipv6/conf/eth0/forwarding", "0" },
};

/* Its MAC address is the same on all nodes, so that the guest's neighbour cache stays valid. */
static int open_tap(int ns)
{
	struct ifreq kind = { .ifr_name = ROUTER_TAP,
			      .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR };
	struct ifreq mac = { .ifr_hwaddr = { ARPHRD_ETHER, { 2, 0, 0, 0, 0, 1 } } };
	_cleanup_close_ int fd = netns_open(ns, "/dev/net/tun", O_RDWR);

	if (fd >= 0 && (ioctl(fd, TUNSETIFF, &kind) || ioctl(fd, SIOCSIFHWADDR, &mac)))
		return -errno;
	return TAKE_FD(fd);
}

static int route_address(const struct job_link *link, struct rtnl *rtnl, int tap,
			 const struct ip *ip)
{
	const char *protocol = ip->family == AF_INET ? "ip" : "ip6";
	char rules[512];
	struct ip own;
	int r = ip_parse(ip->family == AF_INET ? ROUTER_IP4 : "fe80::1/64", &own);

	for (size_t i = 0; i < ARRAY_LEN(settings) && !r; i++)
		if (settings[i].family == ip->family)
			r = netns_set(link->ns, settings[i].name, settings[i].value);
	snprintf(rules, sizeof(rules), ADDRESS_RULES, protocol, IP_TEXT(ip), protocol, IP_TEXT(ip));
	r = r ?: rtnl_address_add(rtnl, tap, &own);
	return r ?: ruleset_apply(link->rules, rules);
}

int router_create(const struct job_link *link, uint32_t uid)
{
	_cleanup_close_ int fd = open_tap(link->ns);
	_cleanup_rtnl_ struct rtnl *rtnl = NULL;
	struct rtnl_link lan = { 0 }, tap = { 0 };
	int r = fd < 0 ? fd : rtnl_new(link->ns, &rtnl);

	r = r ?: rtnl_link_by_index(rtnl, link->index, &lan);
	r = r ?: rtnl_link_by_name(rtnl, ROUTER_TAP, &tap);
	r = r ?: rtnl_link_set_mtu(rtnl, tap.index, lan.mtu);
	r = r ?: rtnl_link_set_up(rtnl, tap.index, true);
	r = r ?: ruleset_apply(link->rules, uid ? CHAINS USER_RULES : CHAINS);
	for (size_t i = 0; i < link->ips.nr && !r; i++)
		r = route_address(link, rtnl, tap.index, &link->ips.v[i]);
	return r ?: TAKE_FD(fd);
}
