/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/renewal.h"

#include <errno.h>
#include <net/ethernet.h>
#include <netinet/ip6.h>
#include <netpacket/packet.h>
#include <string.h>
#include <sys/param.h>

#include <linux/ip.h> /* netinet/ip.h has a struct ip of its own */

#include "common/bytes.h"
#include "common/net/rtnl.h"

int renewal_send(int sock, const struct ip *ip, uint64_t left_ms)
{
	uint8_t steps = (uint8_t)MIN(left_ms / RENEWAL_STEP_MS, RENEWAL_STEPS_MAX);
	uint16_t type = ip->family == AF_INET ? ETHERTYPE_IP : ETHERTYPE_IPV6;
	struct sockaddr_ll to = { AF_PACKET, htons(type), RTNL_LOOPBACK };
	/* The frame is not addressed to lo, so the IP layer discards it. */
	uint8_t frame[ETH_ZLEN] = { 2 };

	put_be16(frame + ETH_HLEN - sizeof(type), type);
	if (ip->family == AF_INET) {
		struct iphdr header = { .version = 4, .ihl = 5, .protocol = RENEWAL_PROTOCOL };

		header.ttl = steps;
		header.tot_len = htons(sizeof(header));
		memcpy(&header.daddr, ip->bytes, sizeof(header.daddr));
		memcpy(frame + ETH_HLEN, &header, sizeof(header));
	} else {
		struct ip6_hdr header = { 0 };

		header.ip6_vfc = 6 << 4;
		header.ip6_hlim = steps;
		header.ip6_nxt = RENEWAL_PROTOCOL;
		memcpy(&header.ip6_dst, ip->bytes, sizeof(header.ip6_dst));
		memcpy(frame + ETH_HLEN, &header, sizeof(header));
	}
	return sendto(sock, frame, sizeof(frame), MSG_DONTWAIT, (struct sockaddr *)&to,
		      sizeof(to)) < 0 ?
		       -errno :
		       0;
}
