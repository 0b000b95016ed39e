/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/inet_packet.h"

#include <errno.h>
#include <netinet/icmp6.h>
#include <netinet/ip.h>
#include <netinet/ip_icmp.h>
#include <string.h>

#include "common/bytes.h"

enum { IP4_LEN = 20, IP6_LEN = 40, TCP_LEN = 20, UDP_LEN = 8, ICMP_LEN = 8, HOP_LIMIT = 64 };
enum { TCP_SEQ_AT = 4, TCP_ACK_AT = 8, TCP_FLAGS_AT = 13, TCP_CHECK_AT = 16, TCP_URGENT_AT = 18 };
enum { TCP_URG = 0x20, TCP_CWR = 0x80, TCP_TIMESTAMPS_LEN = 12 };

static bool is_v4(const struct inet_packet *p)
{
	return inet_end_family(&p->from) == AF_INET;
}

static size_t tcp_header_len(const uint8_t *header)
{
	return (size_t)(header[12] >> 4) * 4;
}

/* ---- checksums (RFC 1071), which are summed and stored in the machine's byte order ---- */

static uint64_t sum_bytes(uint64_t sum, const uint8_t *p, size_t len)
{
	uint32_t last = 0;
	uint64_t word;

	for (; len >= sizeof(word); p += sizeof(word), len -= sizeof(word)) {
		memcpy(&word, p, sizeof(word));
		sum += (word >> 32) + (uint32_t)word;
	}
	for (size_t n; len; p += n, len -= n, last = 0) {
		n = len < sizeof(last) ? len : sizeof(last);
		memcpy(&last, p, n);
		sum += last;
	}
	return sum;
}

static uint16_t fold(uint64_t sum)
{
	while (sum >> 16)
		sum = (sum >> 16) + (sum & 0xffff);
	return (uint16_t)sum;
}

static uint64_t sum_pseudo_header(const struct inet_packet *p, int protocol, size_t len)
{
	size_t size = is_v4(p) ? 4 : 16;
	uint64_t sum = (uint64_t)htonl((uint32_t)len) + htonl((uint32_t)protocol);

	sum = sum_bytes(sum, inet_end_bytes(&p->from), size);
	return sum_bytes(sum, inet_end_bytes(&p->to), size);
}

static void put_checksum(uint8_t *at, uint64_t sum)
{
	uint16_t check = (uint16_t)~fold(sum);

	if (!check) /* UDP takes 0 for no checksum. */
		check = 0xffff;
	memcpy(at, &check, sizeof(check));
}

bool inet_packet_is_intact(const struct inet_packet *p)
{
	uint64_t pseudo = sum_pseudo_header(p, IPPROTO_TCP, p->len);
	uint16_t check;

	memcpy(&check, p->data + TCP_CHECK_AT, sizeof(check));
	return check == fold(pseudo) || fold(sum_bytes(pseudo, p->data, p->len)) == 0xffff;
}

bool inet_packet_is_syn(const struct inet_packet *p)
{
	return p->protocol == IPPROTO_TCP && !p->error_type &&
	       (p->data[TCP_FLAGS_AT] & (INET_SYN | INET_ACK)) == INET_SYN;
}

bool inet_packet_is_reset(const struct inet_packet *p)
{
	return p->protocol == IPPROTO_TCP && !p->error_type && p->data[TCP_FLAGS_AT] & INET_RST;
}

/* A header with more than the timestamps may have selective acknowledgements. */
static bool is_plain_ack(const struct inet_packet *p)
{
	return p->protocol == IPPROTO_TCP && !p->error_type && p->data[TCP_FLAGS_AT] == INET_ACK &&
	       p->len == tcp_header_len(p->data) && p->len <= TCP_LEN + TCP_TIMESTAMPS_LEN;
}

bool inet_packet_supersedes(const struct inet_packet *later, const struct inet_packet *earlier)
{
	return is_plain_ack(later) && is_plain_ack(earlier) &&
	       !memcmp(&later->from, &earlier->from, sizeof(later->from)) &&
	       !memcmp(&later->to, &earlier->to, sizeof(later->to)) &&
	       (int32_t)(get_be32(later->data + TCP_ACK_AT) -
			 get_be32(earlier->data + TCP_ACK_AT)) > 0;
}

/* ---- reading ---- */

static bool is_valid(const struct inet_packet *p)
{
	bool is_tcp = p->protocol == IPPROTO_TCP;

	if (inet_end_family(&p->from) != inet_end_family(&p->to) || p->len > INET_PACKET_MAX)
		return false;
	if (!is_tcp && p->protocol != IPPROTO_UDP)
		return false;
	if (p->error_type)
		return p->len == INET_QUOTED_LEN;
	if (!is_tcp)
		return p->len <= (uint32_t)(IP_MAXPACKET - UDP_LEN - (is_v4(p) ? IP4_LEN : 0));
	return p->len >= TCP_LEN && tcp_header_len(p->data) >= TCP_LEN &&
	       tcp_header_len(p->data) <= p->len && get_be16(p->data) == p->from.port &&
	       get_be16(p->data + 2) == p->to.port;
}

/* Returns the length of the IP header, or -errno. */
static int parse_ip(const uint8_t *b, size_t len, struct inet_packet *p)
{
	int header_len;

	if (len >= IP6_LEN && b[0] >> 4 == 6) {
		p->from = inet_end_make(AF_INET6, b + 8, 0);
		p->to = inet_end_make(AF_INET6, b + 24, 0);
		p->protocol = b[6];
		p->hop_limit = b[7];
		p->traffic_class = (uint8_t)(get_be16(b) >> 4);
		return is_v4(p) ? -EBADMSG : IP6_LEN;
	}
	if (len < IP4_LEN || b[0] >> 4 != 4)
		return -EBADMSG;
	header_len = (b[0] & 0xf) * 4;
	if (header_len < IP4_LEN || (size_t)header_len > len)
		return -EBADMSG;
	if (get_be16(b + 6) & (IP_MF | IP_OFFMASK))
		return -EPROTONOSUPPORT;
	p->from = inet_end_make(AF_INET, b + 12, 0);
	p->to = inet_end_make(AF_INET, b + 16, 0);
	p->hop_limit = b[8];
	p->protocol = b[9];
	p->traffic_class = b[1];
	return header_len;
}

static bool is_error_type(int protocol, uint8_t type)
{
	if (protocol == IPPROTO_ICMP)
		return type == ICMP_DEST_UNREACH || type == ICMP_TIME_EXCEEDED;
	return type >= ICMP6_DST_UNREACH && type <= ICMP6_TIME_EXCEEDED;
}

static int parse_error(struct inet_packet *p, int protocol, const uint8_t *b, size_t len)
{
	struct inet_packet quoted = { 0 };
	int at;

	if (len < ICMP_LEN || !is_error_type(protocol, b[0]))
		return -EPROTONOSUPPORT;
	at = parse_ip(b + ICMP_LEN, len - ICMP_LEN, &quoted);
	if (at < 0)
		return at;
	if (len < ICMP_LEN + (size_t)at + INET_QUOTED_LEN ||
	    is_v4(&quoted) != (protocol == IPPROTO_ICMP))
		return -EBADMSG;
	*p = (struct inet_packet){
		.from = quoted.to,
		.to = quoted.from,
		.protocol = quoted.protocol,
		.error_type = b[0],
		.error_code = b[1],
		.size = get_be16(b + 6),
		.len = INET_QUOTED_LEN,
		.data = b + ICMP_LEN + at,
	};
	p->to.port = get_be16(p->data);
	p->from.port = get_be16(p->data + 2);
	return is_valid(p) ? 0 : -EBADMSG;
}

int inet_packet_parse_transport(struct inet_packet *p, int protocol, const uint8_t *b, size_t len)
{
	size_t skipped = protocol == IPPROTO_UDP ? UDP_LEN : 0;

	if (protocol == IPPROTO_ICMP || protocol == IPPROTO_ICMPV6)
		return parse_error(p, protocol, b, len);
	if (protocol != IPPROTO_TCP && protocol != IPPROTO_UDP)
		return -EPROTONOSUPPORT;
	if (len < UDP_LEN || len > INET_PACKET_MAX)
		return -EBADMSG;
	p->protocol = (uint8_t)protocol;
	p->from.port = get_be16(b);
	p->to.port = get_be16(b + 2);
	p->data = b + skipped;
	p->len = (uint32_t)(len - skipped);
	return is_valid(p) ? 0 : -EBADMSG;
}

int inet_packet_parse(const uint8_t *bytes, size_t len, struct inet_packet *ret_packet)
{
	struct inet_packet p = { 0 };
	int r = parse_ip(bytes, len, &p);

	if (r >= 0)
		r = inet_packet_parse_transport(&p, p.protocol, bytes + r, len - (size_t)r);
	if (!r)
		*ret_packet = p;
	return r;
}

bool inet_packet_parse_echo(const uint8_t *bytes, size_t len, struct inet_packet *ret_packet)
{
	struct inet_packet p = { 0 };
	int at = parse_ip(bytes, len, &p);

	if (at < 0 || len < (size_t)at + ICMP_LEN ||
	    p.protocol != (is_v4(&p) ? IPPROTO_ICMP : IPPROTO_ICMPV6) ||
	    bytes[at] != (is_v4(&p) ? ICMP_ECHO : ICMP6_ECHO_REQUEST))
		return false;
	p.data = bytes + at;
	p.len = (uint32_t)(len - (size_t)at);
	*ret_packet = p;
	return true;
}

struct inet_packet inet_packet_readdress(const struct inet_packet *packet,
					 const struct inet_end *from, const struct inet_end *to,
					 uint8_t ret_data[INET_PACKET_MAX])
{
	struct inet_packet p = *packet;

	p.from = *from;
	p.to = *to;
	if (p.protocol == IPPROTO_UDP && !p.error_type)
		return p;
	p.data = memcpy(ret_data, p.data, p.len);
	/* An error quotes a packet that went the other way. */
	put_be16(ret_data, p.error_type ? to->port : from->port);
	put_be16(ret_data + 2, p.error_type ? from->port : to->port);
	return p;
}

struct inet_packet inet_packet_refusal(const struct inet_end *local, const struct inet_end *peer,
				       uint8_t ret_quoted[INET_QUOTED_LEN])
{
	bool v4 = inet_end_family(peer) == AF_INET;

	put_be16(ret_quoted, local->port);
	put_be16(ret_quoted + 2, peer->port);
	put_be16(ret_quoted + 4, UDP_LEN);
	put_be16(ret_quoted + 6, 0);
	return (struct inet_packet){
		.from = *peer,
		.to = *local,
		.protocol = IPPROTO_UDP,
		.error_type = v4 ? ICMP_DEST_UNREACH : ICMP6_DST_UNREACH,
		.error_code = v4 ? ICMP_PORT_UNREACH : ICMP6_DST_UNREACH_NOPORT,
		.len = INET_QUOTED_LEN,
		.data = ret_quoted,
	};
}

/* ---- writing ---- */

/* LEN bytes follow the header. Returns its length. The kernel sets IPv4's id. */
static size_t put_ip(uint8_t *h, const struct inet_packet *p, int protocol, size_t len)
{
	if (!is_v4(p)) {
		put_be32(h, 6u << 28 | (uint32_t)p->traffic_class << 20);
		put_be16(h + 4, (uint16_t)len);
		h[6] = (uint8_t)protocol;
		h[7] = p->hop_limit ? p->hop_limit : HOP_LIMIT;
		memcpy(h + 8, p->from.address, 16);
		memcpy(h + 24, p->to.address, 16);
		return IP6_LEN;
	}
	memset(h, 0, IP4_LEN);
	h[0] = 0x45;
	h[1] = p->traffic_class;
	put_be16(h + 2, (uint16_t)(IP4_LEN + len));
	put_be16(h + 6, IP_DF);
	h[8] = p->hop_limit ? p->hop_limit : HOP_LIMIT;
	h[9] = (uint8_t)protocol;
	memcpy(h + 12, inet_end_bytes(&p->from), 4);
	memcpy(h + 16, inet_end_bytes(&p->to), 4);
	put_checksum(h + 10, sum_bytes(0, h, IP4_LEN));
	return IP4_LEN;
}

static void make_error(const struct inet_packet *p, struct inet_segment *s)
{
	const struct inet_packet quoted = { .from = p->to, .to = p->from };
	size_t len = ICMP_LEN + (size_t)(is_v4(p) ? IP4_LEN : IP6_LEN) + INET_QUOTED_LEN;
	int protocol = is_v4(p) ? IPPROTO_ICMP : IPPROTO_ICMPV6;
	size_t ip_len = put_ip(s->headers, p, protocol, len);
	uint8_t *h = s->headers + ip_len;
	uint64_t sum = is_v4(p) ? 0 : sum_pseudo_header(p, protocol, len);

	memset(h, 0, ICMP_LEN);
	h[0] = p->error_type;
	h[1] = p->error_code;
	put_be16(h + 6, p->size);
	put_ip(h + ICMP_LEN, &quoted, p->protocol, INET_QUOTED_LEN);
	sum = sum_bytes(sum, h, len - INET_QUOTED_LEN);
	put_checksum(h + 2, sum_bytes(sum, p->data, INET_QUOTED_LEN));
	s->headers_len = ip_len + len - INET_QUOTED_LEN;
}

static void make_datagram(const struct inet_packet *p, struct inet_segment *s)
{
	size_t len = UDP_LEN + p->len, ip_len = put_ip(s->headers, p, IPPROTO_UDP, len);
	uint8_t *h = s->headers + ip_len;
	uint64_t sum = sum_pseudo_header(p, IPPROTO_UDP, len);

	put_be16(h, p->from.port);
	put_be16(h + 2, p->to.port);
	put_be16(h + 4, (uint16_t)len);
	put_be16(h + 6, 0);
	put_checksum(h + 6, sum_bytes(sum_bytes(sum, h, UDP_LEN), p->data, p->len));
	s->headers_len = ip_len + UDP_LEN;
}

static void adjust_tcp_header(uint8_t *h, size_t offset, bool is_last)
{
	size_t urgent = get_be16(h + TCP_URGENT_AT);

	put_be32(h + TCP_SEQ_AT, get_be32(h + TCP_SEQ_AT) + (uint32_t)offset);
	if (offset)
		h[TCP_FLAGS_AT] &= (uint8_t)~TCP_CWR;
	if (!is_last)
		h[TCP_FLAGS_AT] &= (uint8_t)~(INET_FIN | INET_PSH);
	if (urgent <= offset)
		h[TCP_FLAGS_AT] &= (uint8_t)~TCP_URG;
	put_be16(h + TCP_URGENT_AT, (uint16_t)(urgent > offset ? urgent - offset : 0));
	put_be16(h + TCP_CHECK_AT, 0);
}

static bool make_tcp_segment(const struct inet_packet *p, size_t *offset, struct inet_segment *s)
{
	size_t header_len = tcp_header_len(p->data), left = p->len - header_len - *offset;
	size_t most = (size_t)(IP_MAXPACKET - (is_v4(p) ? IP4_LEN : IP6_LEN)) - header_len, ip_len;
	uint64_t sum;
	uint8_t *h;

	if (p->size && p->size < most)
		most = p->size;
	s->payload = p->data + header_len + *offset;
	s->payload_len = left < most ? left : most;
	ip_len = put_ip(s->headers, p, IPPROTO_TCP, header_len + s->payload_len);
	h = memcpy(s->headers + ip_len, p->data, header_len);
	adjust_tcp_header(h, *offset, left <= most);
	sum = sum_pseudo_header(p, IPPROTO_TCP, header_len + s->payload_len);
	sum = sum_bytes(sum_bytes(sum, h, header_len), s->payload, s->payload_len);
	put_checksum(h + TCP_CHECK_AT, sum);
	s->headers_len = ip_len + header_len;
	*offset += s->payload_len;
	return left > most;
}

bool inet_packet_segment(const struct inet_packet *p, size_t *offset,
			 struct inet_segment *ret_segment)
{
	if (p->protocol == IPPROTO_TCP && !p->error_type)
		return make_tcp_segment(p, offset, ret_segment);
	ret_segment->payload = p->data;
	ret_segment->payload_len = p->len;
	if (p->error_type)
		make_error(p, ret_segment);
	else
		make_datagram(p, ret_segment);
	return false;
}

int inet_packet_put(struct wire_writer *w, const struct inet_packet *p)
{
	const uint8_t small[] = { p->protocol, p->traffic_class, p->hop_limit, p->error_type,
				  p->error_code };

	inet_end_put(w, &p->from);
	inet_end_put(w, &p->to);
	wire_put_bytes(w, small, sizeof(small));
	wire_put_u16(w, &p->size);
	return wire_put_blob(w, &(struct wire_blob){ p->data, p->len });
}

int inet_packet_get(struct wire_reader *r, struct inet_packet *ret_packet)
{
	struct inet_packet p;
	struct wire_blob data;

	if (inet_end_get(r, &p.from) || inet_end_get(r, &p.to) || wire_get_u8(r, &p.protocol) ||
	    wire_get_u8(r, &p.traffic_class) || wire_get_u8(r, &p.hop_limit) ||
	    wire_get_u8(r, &p.error_type) || wire_get_u8(r, &p.error_code) ||
	    wire_get_u16(r, &p.size) || wire_get_blob(r, &data))
		return -EBADMSG;
	p.data = data.p;
	p.len = data.len;
	if (!is_valid(&p))
		return -EBADMSG;
	*ret_packet = p;
	return 0;
}
