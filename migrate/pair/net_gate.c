/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/net_gate.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_packet.h>
#include <linux/if_tun.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netinet/icmp6.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <utlist.h>

#include "common/boot.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/net/netns.h"
#include "common/net/rtnl.h"
#include "common/net/ruleset.h"
#include "migrate/net/guest/address_acquire.h"

#define DEVICE "cfs-pair%d" /* The device of the last term may still exist. */
#define RELEASED 0xcf5a1000 /* the mark of the frames that the gate sends */
#define REMOVE_RULE "add table netdev cfs_pair; delete table netdev cfs_pair\n"
#define ADD_RULE \
	"table netdev cfs_pair { chain out {\n" \
	"type filter hook egress device eth0 priority -400; meta mark != %#x fwd to %d\n" \
	"}; }\n"

enum {
	HELD_MAX = 32 << 20, /* bytes; further frames are dropped */
	QUEUE_FRAMES = 16384,
	FRAME_MAX = ETH_HLEN + 65536,
	IP4_LEN = 20,
	IP4_FRAGMENT_AT = 6,
	IP4_PROTOCOL_AT = 9,
	IP6_LEN = 40,
	IP6_PROTOCOL_AT = 6,
	TCP_FLAGS_AT = 13,
};

struct frame {
	struct frame *prev, *next;
	size_t len;
	uint8_t bytes[];
};

struct net_gate {
	uv_poll_t poll;
	const struct fence *fence;
	int tap, sender, link_index;
	struct frame *cut, *later;
	size_t held_bytes;
	uint8_t buf[FRAME_MAX];
};

/*
 * Neighbour discovery tells nothing of the job. No epoch contains a connection in its handshake, so
 * a SYN-ACK would gain nothing by waiting.
 */
static bool passes_at_once(const uint8_t *frame, size_t len)
{
	const uint16_t type = get_be16(frame + offsetof(struct ether_header, ether_type));
	const uint8_t *ip = frame + ETH_HLEN, *inner;
	uint8_t protocol;

	if ((type != ETH_P_IP && type != ETH_P_IPV6) || len < ETH_HLEN + IP4_LEN)
		return type == ETH_P_ARP;
	if (type == ETH_P_IP && get_be16(ip + IP4_FRAGMENT_AT) & 0x1fff)
		return false;
	protocol = ip[type == ETH_P_IP ? IP4_PROTOCOL_AT : IP6_PROTOCOL_AT];
	inner = ip + (type == ETH_P_IP ? 4 * (ip[0] & 0xf) : IP6_LEN);
	if (inner + TCP_FLAGS_AT >= frame + len)
		return false;
	if (protocol == IPPROTO_ICMPV6)
		return inner[0] == ND_NEIGHBOR_SOLICIT || inner[0] == ND_NEIGHBOR_ADVERT;
	return protocol == IPPROTO_TCP &&
	       (inner[TCP_FLAGS_AT] & (TH_SYN | TH_ACK)) == (TH_SYN | TH_ACK);
}

/* A frame from a former primary would also mislead the switch about the job's MAC address. */
static void send_frame(const struct net_gate *g, const uint8_t *frame, size_t len)
{
	struct sockaddr_ll to = { .sll_family = AF_PACKET, .sll_ifindex = g->link_index };

	if (boot_time_ms() < fence_primary_lease(g->fence))
		sendto(g->sender, frame, len, 0, (struct sockaddr *)&to, sizeof(to));
}

static void hold_frame(struct net_gate *g, size_t len)
{
	struct frame *f = g->held_bytes < HELD_MAX ? malloc(sizeof(*f) + len) : NULL;

	if (!f)
		return;
	f->len = len;
	memcpy(f->bytes, g->buf, len);
	g->held_bytes += len;
	DL_APPEND(g->later, f);
}

static void collect(struct net_gate *g)
{
	for (int i = 0; i < QUEUE_FRAMES; i++) {
		const ssize_t len = read(g->tap, g->buf, sizeof(g->buf));

		if (len < ETH_HLEN)
			return;
		if (passes_at_once(g->buf, (size_t)len))
			send_frame(g, g->buf, (size_t)len);
		else
			hold_frame(g, (size_t)len);
	}
}

static void readable(uv_poll_t *poll, int status, int events)
{
	(void)status;
	(void)events;
	collect(poll->data);
}

void net_gate_cut(struct net_gate *g)
{
	if (!g)
		return;
	collect(g);
	DL_CONCAT(g->cut, g->later);
	g->later = NULL;
}

void net_gate_release(struct net_gate *g)
{
	struct frame *f, *next;

	if (!g)
		return;
	DL_FOREACH_SAFE(g->cut, f, next) {
		send_frame(g, f->bytes, f->len);
		g->held_bytes -= f->len;
		free(f);
	}
	g->cut = NULL;
}

/* Returns its index. It has no offloads, so the kernel delivers frames as they go on the wire. */
static int make_device(const struct net_gate *g, int ns)
{
	struct ifreq rq = { .ifr_name = DEVICE, .ifr_flags = IFF_TAP | IFF_NO_PI };
	char option[64];

	if (ioctl(g->tap, TUNSETIFF, &rq))
		return -errno;
	snprintf(option, sizeof(option), "ipv6/conf/%s/disable_ipv6", rq.ifr_name);
	netns_set(ns, option, "1");
	rq.ifr_qlen = QUEUE_FRAMES;
	if (ioctl(g->sender, SIOCSIFTXQLEN, &rq))
		return -errno;
	rq.ifr_flags = IFF_UP | IFF_NOARP;
	if (ioctl(g->sender, SIOCSIFFLAGS, &rq) || ioctl(g->sender, SIOCGIFINDEX, &rq))
		return -errno;
	return rq.ifr_ifindex;
}

static int divert(struct net_gate *g, const struct job_link *link)
{
	const unsigned mark = RELEASED, size = HELD_MAX;
	char rules[512];
	int index;

	g->sender = netns_socket(link->ns, AF_PACKET, SOCK_RAW | SOCK_NONBLOCK, 0);
	index = g->sender < 0 ? g->sender : make_device(g, link->ns);
	if (index < 0)
		return index;
	if (setsockopt(g->sender, SOL_SOCKET, SO_MARK, &mark, sizeof(mark)))
		return -errno;
	setsockopt(g->sender, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size));
	snprintf(rules, sizeof(rules), REMOVE_RULE ADD_RULE, mark, index);
	return ruleset_apply(link->rules, rules);
}

int net_gate_new(uv_loop_t *loop, const struct job_link *link, const struct fence *fence,
		 struct net_gate **ret_gate)
{
	_cleanup_close_ int tap = netns_open(link->ns, "/dev/net/tun", O_RDWR | O_NONBLOCK);
	struct net_gate *g = tap < 0 ? NULL : calloc(1, sizeof(*g));
	int r;

	if (!g || uv_poll_init(loop, &g->poll, tap)) {
		free(g);
		return tap < 0 ? tap : -ENOMEM;
	}
	g->poll.data = g;
	g->tap = TAKE_FD(tap);
	g->fence = fence;
	g->link_index = link->index;
	r = divert(g, link) ?: uv_poll_start(&g->poll, UV_READABLE, readable);
	if (r)
		net_gate_free(g);
	else
		*ret_gate = g;
	return r;
}

int net_gate_bypass(const struct job_link *link)
{
	return ruleset_apply(link->rules, REMOVE_RULE);
}

static void closed(uv_handle_t *poll)
{
	struct net_gate *g = poll->data;

	address_close_later(poll->loop, g->tap);
	if (g->sender >= 0)
		address_close_later(poll->loop, g->sender);
	free(g);
}

void net_gate_free(struct net_gate *g)
{
	net_gate_cut(g);
	net_gate_release(g);
	if (g)
		uv_close((uv_handle_t *)&g->poll, closed);
}
