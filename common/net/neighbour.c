/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/net/neighbour.h"

#include <errno.h>
#include <linux/filter.h>
#include <net/if_arp.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netinet/ip6.h>
#include <netpacket/packet.h>
#include <string.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/net/netns.h"

#define FRAME_MAX 128
#define READS_MAX 10000 /* for one look at a busy LAN */
#define ICMP6_AT (ETH_HLEN + sizeof(struct ip6_hdr))
#define ADVERT_OVERRIDE 0x20
#define ADVERT_SOLICITED 0x40
#define MLD2_REPORT 143
#define MLD2_JOIN 4 /* "change to exclude mode", without sources */

static const struct in6_addr all_nodes = { .s6_addr = { 0xff, 2, [15] = 1 } };
static const struct in6_addr mld_routers = { .s6_addr = { 0xff, 2, [15] = 0x16 } };

struct frame {
	uint8_t bytes[FRAME_MAX];
	size_t len;
};

static void append(struct frame *f, const void *bytes, size_t len)
{
	memcpy(f->bytes + f->len, bytes, len);
	f->len += len;
}

static void append_ethernet(struct frame *f, const uint8_t *to, const uint8_t *from, uint16_t type)
{
	append(f, to, MAC_LEN);
	append(f, from, MAC_LEN);
	append(f, &(uint16_t){ htons(type) }, sizeof(type));
}

static int send_frame(int sock, int link, const struct frame *f)
{
	struct sockaddr_ll to = { .sll_family = AF_PACKET, .sll_ifindex = link };

	memcpy(&to.sll_protocol, f->bytes + ETH_HLEN - 2, 2);
	return sendto(sock, f->bytes, f->len, MSG_DONTWAIT, (struct sockaddr *)&to, sizeof(to)) <
			       0 ?
		       -errno :
		       0;
}

static const uint8_t broadcast[MAC_LEN] = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff };

/* A request if TO is `broadcast`; otherwise a reply to that host. */
static int send_arp(int sock, int link, const uint8_t *mac, const uint8_t *sender,
		    const uint8_t *target, const uint8_t *to)
{
	bool is_reply = to != broadcast;
	struct ether_arp arp = { .ea_hdr = { htons(ARPHRD_ETHER), htons(ETH_P_IP), MAC_LEN, 4,
					     htons(is_reply ? ARPOP_REPLY : ARPOP_REQUEST) } };
	struct frame f = { 0 };

	memcpy(arp.arp_sha, mac, MAC_LEN);
	memcpy(arp.arp_spa, sender, sizeof(arp.arp_spa));
	memcpy(arp.arp_tpa, target, sizeof(arp.arp_tpa));
	if (is_reply)
		memcpy(arp.arp_tha, to, MAC_LEN);
	append_ethernet(&f, to, mac, ETH_P_ARP);
	append(&f, &arp, sizeof(arp));
	return send_frame(sock, link, &f);
}

static uint32_t sum_words(const uint8_t *bytes, size_t len)
{
	uint32_t sum = 0;

	for (size_t i = 0; i < len; i += 2)
		sum += get_be16(bytes + i);
	return sum;
}

/* MESSAGE has an even length, and a checksum of 0. TO_MAC is NULL if TO is a multicast group. */
static int send_icmp6(int sock, int link, const uint8_t *mac, const void *from,
		      const struct in6_addr *to, const uint8_t *to_mac, const struct frame *message)
{
	static const uint8_t alert[] = { IPPROTO_ICMPV6, 0, IP6OPT_ROUTER_ALERT, 2, 0, 0,
					 IP6OPT_PADN,	 0 };
	bool is_mld = message->bytes[0] == MLD2_REPORT;
	struct ip6_hdr ip = { .ip6_dst = *to };
	uint8_t group[MAC_LEN] = { 0x33, 0x33 };
	uint32_t sum = (uint32_t)message->len + IPPROTO_ICMPV6;
	struct frame f = { 0 };

	ip.ip6_vfc = 6 << 4;
	ip.ip6_plen = htons((uint16_t)(message->len + (is_mld ? sizeof(alert) : 0)));
	ip.ip6_nxt = is_mld ? IPPROTO_HOPOPTS : IPPROTO_ICMPV6;
	ip.ip6_hlim = is_mld ? 1 : 255;
	memcpy(&ip.ip6_src, from, sizeof(ip.ip6_src));
	memcpy(group + 2, to->s6_addr + 12, 4);
	append_ethernet(&f, to_mac ?: group, mac, ETH_P_IPV6);
	append(&f, &ip, sizeof(ip));
	append(&f, alert, is_mld ? sizeof(alert) : 0);
	append(&f, message->bytes, message->len);

	sum += sum_words(from, sizeof(*to)) + sum_words(to->s6_addr, sizeof(*to)) +
	       sum_words(message->bytes, message->len);
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	put_be16(f.bytes + f.len - message->len + 2, (uint16_t)~sum);
	return send_frame(sock, link, &f);
}

/* The multicast group in which others ask for IP. */
static struct in6_addr solicited_node(const struct ip *ip)
{
	struct in6_addr group = { .s6_addr = { 0xff, 2, [11] = 1, 0xff } };

	memcpy(group.s6_addr + 13, ip->bytes + 13, 3);
	return group;
}

int neighbour_probe(int sock, const struct rtnl_link *link, const struct ip *ip)
{
	struct frame solicit = { { ND_NEIGHBOR_SOLICIT }, sizeof(struct icmp6_hdr) };
	struct in6_addr group = solicited_node(ip);

	if (ip->family == AF_INET)
		return send_arp(sock, link->index, link->mac, in6addr_any.s6_addr, ip->bytes,
				broadcast);
	append(&solicit, ip->bytes, sizeof(group));
	return send_icmp6(sock, link->index, link->mac, &in6addr_any, &group, NULL, &solicit);
}

static struct frame advert_of(const uint8_t mac[MAC_LEN], const struct ip *ip, uint8_t flags)
{
	struct frame advert = { { ND_NEIGHBOR_ADVERT, [4] = flags }, sizeof(struct icmp6_hdr) };

	append(&advert, ip->bytes, sizeof(struct in6_addr));
	append(&advert, (uint8_t[]){ ND_OPT_TARGET_LINKADDR, 1 }, 2);
	append(&advert, mac, MAC_LEN);
	return advert;
}

int neighbour_announce(int sock, int link, const uint8_t mac[MAC_LEN], const struct ip *ip)
{
	struct frame advert = advert_of(mac, ip, ADVERT_OVERRIDE);
	struct frame report = { { MLD2_REPORT, [7] = 1, MLD2_JOIN }, sizeof(struct icmp6_hdr) + 4 };
	struct in6_addr group = solicited_node(ip);

	if (ip->family == AF_INET)
		return send_arp(sock, link, mac, ip->bytes, ip->bytes, broadcast);
	/* A switch that snoops MLD sends solicitations only to ports that have reported the group.
	 */
	append(&report, &group, sizeof(group));
	return send_icmp6(sock, link, mac, ip->bytes, &all_nodes, NULL, &advert) ?:
		       send_icmp6(sock, link, mac, &in6addr_any, &mld_routers, NULL, &report);
}

/* Collects ARP, or the ICMPv6 types from FIRST_TYPE to that of an advertisement. */
static int open_socket(int link, int family, uint8_t first_type)
{
	struct sock_filter adverts[] = {
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, ETH_HLEN + offsetof(struct ip6_hdr, ip6_nxt)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_ICMPV6, 0, 4),
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, ICMP6_AT),
		BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, first_type, 0, 2),
		BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, ND_NEIGHBOR_ADVERT, 1, 0),
		BPF_STMT(BPF_RET | BPF_K, FRAME_MAX),
		BPF_STMT(BPF_RET | BPF_K, 0),
	};
	struct sock_fprog filter = { ARRAY_LEN(adverts), adverts };
	struct sockaddr_ll at = { .sll_family = AF_PACKET,
				  .sll_protocol = htons(family == AF_INET ? ETH_P_ARP : ETH_P_IPV6),
				  .sll_ifindex = link };
	_cleanup_close_ int sock = netns_socket(NETNS_HERE, AF_PACKET, SOCK_RAW | SOCK_NONBLOCK, 0);

	if (sock < 0)
		return sock;
	if (family == AF_INET6 &&
	    setsockopt(sock, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)))
		return -errno;
	return bind(sock, (struct sockaddr *)&at, sizeof(at)) ? -errno : TAKE_FD(sock);
}

int neighbour_listen(int link, int family)
{
	return open_socket(link, family, ND_NEIGHBOR_ADVERT);
}

int neighbour_serve(int link, int family)
{
	return open_socket(link, family, ND_NEIGHBOR_SOLICIT);
}

static bool read_arp(const struct frame *f, const struct ip *ip, struct neighbour_packet *packet)
{
	struct ether_arp arp;

	if (f->len < ETH_HLEN + sizeof(arp))
		return false;
	memcpy(&arp, f->bytes + ETH_HLEN, sizeof(arp));
	packet->from = ip_from_bytes(AF_INET, arp.arp_spa);
	packet->is_question = ip_compare(&packet->from, ip) != 0;
	return !packet->is_question || (arp.ea_hdr.ar_op == htons(ARPOP_REQUEST) &&
					!memcmp(arp.arp_tpa, ip->bytes, sizeof(arp.arp_tpa)));
}

/* A hop limit of 255 shows that the packet has passed no router (RFC 4861). */
static bool read_icmp6(const struct frame *f, const struct ip *ip, struct neighbour_packet *packet)
{
	const size_t target_at = ICMP6_AT + sizeof(struct icmp6_hdr);
	struct ip6_hdr header;

	if (f->len < target_at + sizeof(struct in6_addr))
		return false;
	memcpy(&header, f->bytes + ETH_HLEN, sizeof(header));
	packet->from = ip_from_bytes(AF_INET6, &header.ip6_src);
	packet->is_question = f->bytes[ICMP6_AT] == ND_NEIGHBOR_SOLICIT;
	return header.ip6_hlim == 255 &&
	       !memcmp(f->bytes + target_at, ip->bytes, sizeof(struct in6_addr));
}

bool neighbour_next(int sock, const struct ip *ip, struct neighbour_packet *ret_packet)
{
	for (int i = 0; i < READS_MAX; i++) {
		struct sockaddr_ll from = { 0 };
		struct neighbour_packet packet;
		struct frame f;
		ssize_t n = recvfrom(sock, f.bytes, sizeof(f.bytes), 0, (struct sockaddr *)&from,
				     &(socklen_t){ sizeof(from) });

		if (n < 0)
			break;
		f.len = (size_t)n;
		if (!(ip->family == AF_INET ? read_arp : read_icmp6)(&f, ip, &packet))
			continue;
		/* A question to another host's hardware address, or in another VLAN. */
		if (packet.is_question && from.sll_pkttype == PACKET_OTHERHOST)
			continue;
		memcpy(packet.mac, f.bytes + MAC_LEN, MAC_LEN);
		*ret_packet = packet;
		return true;
	}
	return false;
}

bool neighbour_answered(int sock, const struct ip *ip, uint8_t ret_mac[MAC_LEN])
{
	struct neighbour_packet packet;

	for (int i = 0; i < READS_MAX && neighbour_next(sock, ip, &packet); i++) {
		if (!packet.is_question) {
			memcpy(ret_mac, packet.mac, MAC_LEN);
			return true;
		}
	}
	return false;
}

int neighbour_answer(int sock, const struct rtnl_link *link, const struct ip *ip,
		     const struct neighbour_packet *question)
{
	struct in6_addr to;
	struct frame advert;

	if (ip->family == AF_INET)
		return send_arp(sock, link->index, link->mac, ip->bytes, question->from.bytes,
				question->mac);
	memcpy(&to, question->from.bytes, sizeof(to));
	if (IN6_IS_ADDR_UNSPECIFIED(&to))
		return neighbour_announce(sock, link->index, link->mac, ip);
	advert = advert_of(link->mac, ip, ADVERT_OVERRIDE | ADVERT_SOLICITED);
	return send_icmp6(sock, link->index, link->mac, ip->bytes, &to, question->mac, &advert);
}

int neighbour_join(int link, const struct ip *ip)
{
	struct ipv6_mreq group = { solicited_node(ip), (unsigned)link };
	_cleanup_close_ int sock = netns_socket(NETNS_HERE, AF_INET6, SOCK_DGRAM, 0);

	if (sock < 0)
		return sock;
	return setsockopt(sock, IPPROTO_IPV6, IPV6_JOIN_GROUP, &group, sizeof(group)) ?
		       -errno :
		       TAKE_FD(sock);
}
