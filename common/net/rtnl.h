/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Links, addresses and routes of one network namespace (rtnetlink). Every call waits for the
 * kernel's answer, and returns 0 or -errno unless it says otherwise. A link is named by its index.
 */
#ifndef CFS_COMMON_RTNL_H
#define CFS_COMMON_RTNL_H

#include <net/if.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/ip.h"

#define RTNL_LOOPBACK 1 /* the index of lo in every namespace */
#define RTNL_REQUEST_MAX 1024
#define MAC_LEN 6

struct nlmsghdr;
struct rtnl;

struct rtnl_link {
	int index;
	unsigned flags, mtu; /* IFF_* */
	unsigned short type; /* ARPHRD_* */
	int parent; /* the link below a macvlan or VLAN, perhaps in another namespace; 0: none */
	char name[IF_NAMESIZE];
	char kind[16]; /* "macvlan", "tun"; "" for hardware */
	char alias[256];
	uint8_t mac[MAC_LEN];
};

struct rtnl_route {
	struct ip to; /* with prefix 0: the default route of its family */
	struct ip via, source; /* family 0: none */
	int link;
	uint32_t metric;
};

/* NS is a namespace's descriptor, which the caller keeps, or NETNS_HERE. */
int rtnl_new(int ns, struct rtnl **ret_rtnl);
/* The same for another netlink protocol, of which only rtnl_begin() and rtnl_send() know. */
int rtnl_new_for(int ns, int protocol, struct rtnl **ret_rtnl);
void rtnl_free(struct rtnl *rtnl);
void rtnl_free_p(struct rtnl **rtnl);
#define _cleanup_rtnl_ __attribute__((cleanup(rtnl_free_p)))

/* -ENODEV: there is no such link. */
int rtnl_link_by_name(struct rtnl *rtnl, const char *name, struct rtnl_link *ret_link);
int rtnl_link_by_index(struct rtnl *rtnl, int link, struct rtnl_link *ret_link);
int rtnl_link_set_up(struct rtnl *rtnl, int link, bool up);
int rtnl_link_set_mtu(struct rtnl *rtnl, int link, unsigned mtu);
/* Takes 20 ms or more, because the kernel waits for an RCU grace period. */
int rtnl_link_delete(struct rtnl *rtnl, int link);

/* An IPv6 address is usable at once, without duplicate detection. It may exist already. */
int rtnl_address_add(struct rtnl *rtnl, int link, const struct ip *address);
int rtnl_address_delete(struct rtnl *rtnl, int link, const struct ip *address);
/* FN gets each address with its prefix. It must not use RTNL. */
int rtnl_each_address(struct rtnl *rtnl, void (*fn)(void *ctx, int link, const struct ip *address),
		      void *ctx);

/* These use the main table. Adding replaces a route with the same destination and metric. */
int rtnl_route_add(struct rtnl *rtnl, const struct rtnl_route *route);
int rtnl_route_delete(struct rtnl *rtnl, const struct rtnl_route *route);
/* The unicast routes; of one with several next hops, the first. FN must not use RTNL. */
int rtnl_each_route(struct rtnl *rtnl, void (*fn)(void *ctx, const struct rtnl_route *route),
		    void *ctx);

/*
 * For other requests, built with libmnl: rtnl_begin() starts one of at most RTNL_REQUEST_MAX bytes
 * in a buffer of RTNL. rtnl_send() passes each answer to FN, which may be NULL.
 */
struct nlmsghdr *rtnl_begin(struct rtnl *rtnl, uint16_t type, uint16_t flags);
int rtnl_send(struct rtnl *rtnl, void (*fn)(void *ctx, const struct nlmsghdr *answer), void *ctx);

#endif
