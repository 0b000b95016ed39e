/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A TCP segment, a UDP datagram or an ICMP error about one, without its IP header. A packet that
 * comes from another process thus has no IP options and is no fragment, because the process that
 * sends it makes the header. Pure.
 */
#ifndef CFS_MIGRATE_INET_PACKET_H
#define CFS_MIGRATE_INET_PACKET_H

#include <stddef.h>

#include "migrate/net/inet_wire.h"

#define INET_PACKET_MAX 65600 /* of `len` */
#define INET_HEADERS_MAX 100 /* IPv6 and TCP with options */
#define INET_QUOTED_LEN 8 /* an ICMP error quotes this much of a TCP or UDP header */

enum { INET_FIN = 0x01, INET_SYN = 0x02, INET_RST = 0x04, INET_PSH = 0x08, INET_ACK = 0x10 };

struct inet_packet {
	struct inet_end from, to; /* of an error: as in an answer to the packet that failed */
	uint8_t protocol; /* IPPROTO_TCP or IPPROTO_UDP */
	uint8_t traffic_class;
	uint8_t hop_limit; /* 0: the default */
	uint8_t error_type, error_code; /* of ICMP or ICMPv6; type 0: this is no error */
	/* TCP: the most payload that one segment may carry, 0: no limit. An error: the path's MTU.
	 */
	uint16_t size;
	uint32_t len;
	/* TCP: header and payload. UDP: the payload. An error: the quoted start of the header. */
	const uint8_t *data;
};

typedef void (*inet_packet_fn)(void *ctx, const struct inet_packet *packet);

/* Reads a packet with an IP header. -EBADMSG, or -EPROTONOSUPPORT for fragments and the like. */
int inet_packet_parse(const uint8_t *bytes, size_t len, struct inet_packet *ret_packet);
/* The same without that header. PACKET has its addresses, and gets the rest. */
int inet_packet_parse_transport(struct inet_packet *packet, int protocol, const uint8_t *bytes,
				size_t len);
/* Reads an ICMP echo request with an IP header. The data of the result is the ICMP message. */
bool inet_packet_parse_echo(const uint8_t *bytes, size_t len, struct inet_packet *ret_packet);
/* PACKET with other addresses and ports. The result may point into RET_DATA. */
struct inet_packet inet_packet_readdress(const struct inet_packet *packet,
					 const struct inet_end *from, const struct inet_end *to,
					 uint8_t ret_data[INET_PACKET_MAX]);
/* For TCP. Also true if the sender has left the checksum to a device, as on loopback. */
bool inet_packet_is_intact(const struct inet_packet *packet);
/* Does it open a TCP connection? */
bool inet_packet_is_syn(const struct inet_packet *packet);
bool inet_packet_is_reset(const struct inet_packet *packet);
/* Are both plain acknowledgements of one connection, of which LATER makes EARLIER needless? */
bool inet_packet_supersedes(const struct inet_packet *later, const struct inet_packet *earlier);
/* "Port unreachable" for a UDP socket. The result points into RET_QUOTED. */
struct inet_packet inet_packet_refusal(const struct inet_end *local, const struct inet_end *peer,
				       uint8_t ret_quoted[INET_QUOTED_LEN]);

/* One IP packet, ready for a raw socket. */
struct inet_segment {
	uint8_t headers[INET_HEADERS_MAX];
	size_t headers_len;
	const uint8_t *payload;
	size_t payload_len;
};

/*
 * Makes the IP packet that carries the payload from *OFFSET on, and advances *OFFSET. Returns true
 * if another one must follow, which only TCP needs.
 */
bool inet_packet_segment(const struct inet_packet *packet, size_t *offset,
			 struct inet_segment *ret_segment);

int inet_packet_put(struct wire_writer *w, const struct inet_packet *packet);
/* Returns only packets that the other functions accept. The data is borrowed from R. */
int inet_packet_get(struct wire_reader *r, struct inet_packet *ret_packet);

#endif
