/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/capture.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/virtio_net.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/net/netns.h"

#define KEPT_MAX (32 << 20) /* bytes */
/* The header carries an unfinished checksum, and the segment size of merged frames. */
#define HEADER sizeof(struct virtio_net_hdr)
#define FRAME_MAX (HEADER + ETH_HLEN + 65536)

/* Offsets in a frame. */
enum {
	TYPE_AT = 2 * MAC_LEN,
	IP4_PROTOCOL_AT = ETH_HLEN + 9,
	IP6_PROTOCOL_AT = ETH_HLEN + 6,
	IP6_LEN = 40,
	TCP_FLAGS = 13,
};

struct frame {
	struct frame *prev, *next;
	size_t len;
	uint8_t bytes[];
};

struct capture {
	int sock;
	uint8_t mac[MAC_LEN];
	int uplink, node_side;
	struct frame *frames;
	size_t bytes;
	bool replayed;
};

enum keep { KEEP_NONE, KEEP_SYN, KEEP_ALL };

static int set_filter(const struct capture *c, enum keep keep)
{
	/* A jump counts the instructions that it skips. The last two accept and reject. */
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, get_be32(c->mac), 0, 16),
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 4),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, get_be16(c->mac + 4), 0, 14),
		BPF_STMT(BPF_JMP | BPF_JA, keep == KEEP_SYN ? 0 :
					   keep == KEEP_ALL ? 12 :
							      13),
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, TYPE_AT),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_IP, 0, 3),
		BPF_STMT(BPF_LDX | BPF_B | BPF_MSH, ETH_HLEN),
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, IP4_PROTOCOL_AT),
		BPF_STMT(BPF_JMP | BPF_JA, 3),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_IPV6, 0, 7),
		BPF_STMT(BPF_LDX | BPF_W | BPF_IMM, IP6_LEN),
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, IP6_PROTOCOL_AT),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_TCP, 0, 4),
		BPF_STMT(BPF_LD | BPF_B | BPF_IND, ETH_HLEN + TCP_FLAGS),
		BPF_STMT(BPF_ALU | BPF_AND | BPF_K, TH_SYN | TH_ACK),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, TH_SYN, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, FRAME_MAX),
		BPF_STMT(BPF_RET | BPF_K, 0),
	};
	struct sock_fprog filter = { ARRAY_LEN(code), code };

	return setsockopt(c->sock, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) ? -errno :
											    0;
}

static int start(struct capture *c)
{
	struct sockaddr_ll at = { .sll_family = AF_PACKET,
				  .sll_protocol = htons(ETH_P_ALL),
				  .sll_ifindex = c->uplink };
	int on = 1, size = KEPT_MAX;

	if (c->sock < 0)
		return c->sock;
	/* With smaller buffers, peers retransmit more. */
	setsockopt(c->sock, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof(size));
	setsockopt(c->sock, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size));
	if (setsockopt(c->sock, SOL_PACKET, PACKET_VNET_HDR, &on, sizeof(on)) ||
	    set_filter(c, KEEP_SYN) || bind(c->sock, (struct sockaddr *)&at, sizeof(at)))
		return -errno;
	return 0;
}

int capture_new(const struct job_link *link, struct capture **ret_capture)
{
	struct capture *c = calloc(1, sizeof(*c));
	int r;

	if (!c)
		return -ENOMEM;
	c->sock = netns_socket(NETNS_HERE, AF_PACKET, SOCK_RAW | SOCK_NONBLOCK, 0);
	c->uplink = link->uplink;
	c->node_side = link->node_side;
	memcpy(c->mac, link->mac, MAC_LEN);
	r = start(c);
	if (r)
		cleanup_close_p(&(int){ capture_free(c) });
	else
		*ret_capture = c;
	return r;
}

void capture_all(struct capture *c)
{
	set_filter(c, KEEP_ALL);
}

static bool is_tcp(const uint8_t *frame)
{
	uint16_t type = get_be16(frame + TYPE_AT);

	return (type == ETH_P_IP && frame[IP4_PROTOCOL_AT] == IPPROTO_TCP) ||
	       (type == ETH_P_IPV6 && frame[IP6_PROTOCOL_AT] == IPPROTO_TCP);
}

void capture_collect(struct capture *c, enum capture_kind kind)
{
	_cleanup_free_ uint8_t *buf = malloc(FRAME_MAX);

	for (size_t read = 0; buf && read < KEPT_MAX && c->bytes < KEPT_MAX;) {
		ssize_t n = recv(c->sock, buf, FRAME_MAX, 0);
		struct frame *f;

		if (n < 0)
			return;
		read += (size_t)n;
		if ((size_t)n <= HEADER + IP4_PROTOCOL_AT ||
		    (kind == CAPTURE_TCP && !is_tcp(buf + HEADER)))
			continue;
		f = malloc(sizeof(*f) + (size_t)n);
		if (!f)
			return;
		f->len = (size_t)n;
		memcpy(f->bytes, buf, f->len);
		c->bytes += f->len;
		DL_APPEND(c->frames, f);
	}
}

void capture_replay(struct capture *c, bool job_is_here)
{
	struct sockaddr_ll to = { .sll_family = AF_PACKET,
				  .sll_ifindex = job_is_here ? c->node_side : c->uplink };
	_cleanup_rtnl_ struct rtnl *node = NULL;
	struct rtnl_link from;
	struct frame *f;

	if (c->replayed)
		return;
	c->replayed = true;
	set_filter(c, KEEP_NONE);
	capture_collect(c, job_is_here ? CAPTURE_TCP : CAPTURE_ALL);
	if (rtnl_new(NETNS_HERE, &node) || rtnl_link_by_index(node, to.sll_ifindex, &from))
		return;
	DL_FOREACH(c->frames, f) {
		/* With the peer's address, the switch would look for that peer on this node's port.
		 */
		memcpy(f->bytes + HEADER + MAC_LEN, from.mac, MAC_LEN);
		memcpy(&to.sll_protocol, f->bytes + HEADER + TYPE_AT, sizeof(to.sll_protocol));
		sendto(c->sock, f->bytes, f->len, 0, (struct sockaddr *)&to, sizeof(to));
	}
}

int capture_free(struct capture *c)
{
	struct frame *f, *next;
	int sock = c->sock;

	DL_FOREACH_SAFE(c->frames, f, next)
		free(f);
	free(c);
	return sock;
}
