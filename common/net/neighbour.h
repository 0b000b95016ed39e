/* SPDX-License-Identifier: GPL-2.0-or-later */
/* ARP and IPv6 neighbour discovery: does a host have an address, and where is the address now? */
#ifndef CFS_COMMON_NEIGHBOUR_H
#define CFS_COMMON_NEIGHBOUR_H

#include "common/net/rtnl.h"

/* A packet socket on the node's link LINK that collects answers to probes for FAMILY, or -errno. */
int neighbour_listen(int link, int family);
/* Asks who has IP, without teaching an address to any host (RFC 5227, RFC 4862). 0 or -errno. */
int neighbour_probe(int sock, const struct rtnl_link *link, const struct ip *ip);
/* Has a host claimed IP in what SOCK has collected? */
bool neighbour_answered(int sock, const struct ip *ip, uint8_t ret_mac[MAC_LEN]);
/* Tells switches and hosts that IP is at MAC, behind LINK of SOCK's namespace. 0 or -errno. */
int neighbour_announce(int sock, int link, const uint8_t mac[MAC_LEN], const struct ip *ip);

#define MAC_FORMAT "%02x:%02x:%02x:%02x:%02x:%02x"
#define MAC_BYTES(mac) (mac)[0], (mac)[1], (mac)[2], (mac)[3], (mac)[4], (mac)[5]

struct neighbour_packet {
	bool is_question; /* else the sender claims the address */
	uint8_t mac[MAC_LEN]; /* of the sender */
	struct ip from; /* the sender's address; all zeros in a probe */
};

/* As neighbour_listen(), but the socket collects questions too. */
int neighbour_serve(int link, int family);
/* Takes the next packet about IP that SOCK has collected. False: there is none just now. */
bool neighbour_next(int sock, const struct ip *ip, struct neighbour_packet *ret_packet);
/* Answers QUESTION: IP is at LINK's own hardware address. 0 or -errno. */
int neighbour_answer(int sock, const struct rtnl_link *link, const struct ip *ip,
		     const struct neighbour_packet *question);
/* A socket that keeps LINK in the group in which others ask for the IPv6 address IP, or -errno. */
int neighbour_join(int link, const struct ip *ip);

#endif
