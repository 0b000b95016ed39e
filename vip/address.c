/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/address.h"

#include <errno.h>
#include <net/if_arp.h>
#include <stdio.h>
#include <string.h>

#include "cluster/config/config_address.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/net/neighbour.h"
#include "common/net/uplink.h"

enum { PROBES = 3, PROBE_PAUSE_MS = 150, PROBE_AGAIN_MS = 5000 };

void address_init(struct address *a)
{
	*a = (struct address){ .probe_sock = -1 };
}

static void close_probe(struct address *a)
{
	cleanup_close_p(&a->probe_sock);
	a->probe_sock = -1;
}

void address_release(struct address *a)
{
	close_probe(a);
}

#define FAIL(a, ...) (format_line((a)->problem, sizeof((a)->problem), __VA_ARGS__), ADDRESS_FAILED)

/* ---- the link ---- */

struct search {
	struct address *address;
	const struct ip *ip;
	struct ip host; /* the node's address in the configuration */
	int host_link;
};

static void find_host_link(void *ctx, int link, const struct ip *ip)
{
	struct search *s = ctx;

	if (!s->host_link && !ip_compare(ip, &s->host))
		s->host_link = link;
}

static void take_address(void *ctx, int link, const struct ip *ip)
{
	const struct search *s = ctx;
	struct address *a = s->address;

	if (!ip_compare(ip, s->ip)) {
		a->is_on_loopback |= link == RTNL_LOOPBACK;
		a->is_on_other_link |= link != RTNL_LOOPBACK;
	} else if (link == a->link.index && ip->family == s->ip->family &&
		   config_ip_is_usable(ip) && (!a->own.family || !ip_compare(ip, &s->host))) {
		a->own = *ip;
	}
}

/* The named interface; else the one on the address's network; else the cluster's own. */
static void find_link(struct address *a, struct vip_node *node, const struct config_vip *vip)
{
	const struct config_node *self = config_node_by_id(node->config, node->id);
	struct search s = { a, &vip->ip };
	struct rtnl *rtnl = node->kernel.routes;
	struct uplink uplink;

	memcpy(a->interface, vip->interface, sizeof(a->interface));
	a->link = (struct rtnl_link){ 0 };
	a->own = (struct ip){ 0 };
	a->is_on_loopback = a->is_on_other_link = false;
	if (self)
		ip_parse(self->host, &s.host);
	if (vip->interface[0])
		rtnl_link_by_name(rtnl, vip->interface, &a->link);
	else if (!uplink_find(&vip->ip, &uplink))
		a->link = uplink.link;
	else if (!rtnl_each_address(rtnl, find_host_link, &s) && s.host_link)
		rtnl_link_by_index(rtnl, s.host_link, &a->link);
	rtnl_each_address(rtnl, take_address, &s);
}

static enum address_state check_link(struct address *a, const struct config_vip *vip)
{
	if (!a->link.index && vip->interface[0])
		return FAIL(a, "it has no interface %s: change --interface", vip->interface);
	if (!a->link.index)
		return FAIL(a, "it has no interface for the address: give --interface");
	if (a->link.type != ARPHRD_ETHER || strpbrk(a->link.name, "\"\\*"))
		return FAIL(a, "%s is no ordinary Ethernet interface: give --interface",
			    a->link.name);
	if (!(a->link.flags & IFF_RUNNING))
		return FAIL(a, "its interface %s is down", a->link.name);
	return ADDRESS_READY;
}

/* ---- probing ---- */

/* Only before an address has had a director, because that one answers for it. */
static enum address_state probe(struct address *a, const struct vip_node *node,
				const struct config_vip *vip)
{
	uint8_t mac[MAC_LEN];

	if (a->probe_sock < 0 && node->now_ms >= a->probe_ms) {
		a->nr_probes = 0;
		a->probe_sock = neighbour_listen(a->link.index, vip->ip.family);
		if (a->probe_sock < 0)
			return FAIL(a, "it cannot open a packet socket: %s",
				    strerror(-a->probe_sock));
	}
	if (a->probe_sock >= 0 && neighbour_answered(a->probe_sock, &vip->ip, mac)) {
		format_line(a->problem, sizeof(a->problem),
			    "%s is in use by the host " MAC_FORMAT ": choose another address",
			    IP_TEXT(&vip->ip), MAC_BYTES(mac));
		a->is_taken = true;
		a->probe_ms = node->now_ms + PROBE_AGAIN_MS;
		close_probe(a);
	} else if (a->probe_sock >= 0 && node->now_ms >= a->probe_ms) {
		a->is_free = a->nr_probes++ == PROBES;
		a->probe_ms = node->now_ms + PROBE_PAUSE_MS;
		if (!a->is_free)
			neighbour_probe(a->probe_sock, &a->link, &vip->ip);
	}
	return a->is_free ? ADDRESS_READY : a->is_taken ? ADDRESS_TAKEN : ADDRESS_PROBING;
}

static enum address_state check_free(struct address *a, const struct vip_node *node,
				     const struct config_vip *vip)
{
	if (a->is_on_other_link) {
		format_line(a->problem, sizeof(a->problem),
			    "%s is in use on one of its interfaces: choose another address",
			    IP_TEXT(&vip->ip));
		return ADDRESS_TAKEN;
	}
	if (!a->is_free && vip->epoch == VIP_FIRST_EPOCH)
		return config_vip_may_direct(node->config, vip, node->id) ? probe(a, node, vip) :
									    ADDRESS_PROBING;
	close_probe(a);
	return ADDRESS_READY;
}

/* ---- on lo ---- */

static int put_on_loopback(struct address *a, struct vip_node *node, const struct ip *ip)
{
	int r = 0;

	/* Otherwise the kernel answers ARP for it, and names it as the sender of its requests. */
	if (ip->family == AF_INET)
		r = changes_want_sysctl(node->changes, "ipv4/conf/all/arp_ignore", 1) ?:
			    changes_want_sysctl(node->changes, "ipv4/conf/all/arp_announce", 2);
	/* An address that the administrator has put there stays when the service goes. */
	if (!r && (!a->is_on_loopback || changes_have(node->changes, CHANGE_ADDRESS, IP_TEXT(ip))))
		r = changes_want(node->changes, CHANGE_ADDRESS, IP_TEXT(ip));
	if (r < 0 || a->is_on_loopback)
		return r < 0 ? r : 0;
	r = rtnl_address_add(node->kernel.routes, RTNL_LOOPBACK, ip);
	a->is_on_loopback = !r;
	return r;
}

void address_check(struct address *a, struct vip_node *node, const struct config_vip *vip)
{
	if (node->is_thorough || !a->link.index || strcmp(a->interface, vip->interface) != 0)
		find_link(a, node, vip);
	a->state = check_link(a, vip);
	if (a->state == ADDRESS_READY)
		a->state = check_free(a, node, vip);
}

void address_step(struct address *a, struct vip_node *node, const struct config_vip *vip)
{
	int r = 0;

	address_check(a, node, vip);
	/* While a link is down the address stays, for the connections that outlast that. */
	if (a->state == ADDRESS_READY ||
	    changes_have(node->changes, CHANGE_ADDRESS, IP_TEXT(&vip->ip)))
		r = put_on_loopback(a, node, &vip->ip);
	if (r)
		a->state = FAIL(a, "it cannot put the address on lo: %s", strerror(-r));
}
