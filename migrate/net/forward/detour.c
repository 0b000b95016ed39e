/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/detour.h"

#include <errno.h>
#include <linux/virtio_net.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/ip.h"
#include "common/net/netns.h"
#include "common/text_file.h"
#include "migrate/net/inet_datagram.h"
#include "migrate/net/inet_sockets.h"

enum { DETOURS_MAX = 8192, UDP_BATCH = 64 };
/* A long list of sockets can miss one while others open and close. */
enum { MISSES_MAX = 2 };

struct detour {
	struct inet_key key; /* in the job; has a peer also for UDP, unless it is a port */
	struct inet_key shadow; /* on this node, without a peer */
	struct detours *all;
	int fd;
	unsigned nr_missed;
	bool was_used;
	uv_poll_t poll; /* only UDP starts it */
	UT_hash_handle hh, shadow_hh;
};

static struct detour *find(const struct detours *all, const struct inet_key *key)
{
	struct detour *d;

	HASH_FIND(hh, all->by_key, key, sizeof(*key), d);
	return d;
}

/* ---- packets ---- */

/* The job's kernel has given its own sockets a copy of what it has sent to a group. */
static bool is_jobs_own(const struct detours *all, const struct inet_end *from)
{
	const struct inet_key shadow = { inet_end_make(inet_end_family(from), &in6addr_any,
						       from->port),
					 .protocol = IPPROTO_UDP };
	struct detour *d;

	HASH_FIND(shadow_hh, all->by_shadow, &shadow, sizeof(shadow), d);
	return d && (network_find_host(&all->addresses, from) || inet_end_is_link_local(from));
}

/* For datagrams whose addresses belong to a link. */
static void write_to_device(const struct detours *all, const struct inet_packet *p)
{
	struct virtio_net_hdr offload = { 0 };
	struct inet_segment s;

	inet_packet_segment(p, &(size_t){ 0 }, &s);
	(void)!writev(all->tun,
		      (struct iovec[]){ { &offload, sizeof(offload) },
					{ s.headers, s.headers_len },
					{ (void *)(uintptr_t)s.payload, s.payload_len } },
		      3);
}

static void to_job(void *ctx, const struct inet_packet *packet)
{
	static uint8_t data[INET_PACKET_MAX];
	const struct detour *d = ctx;
	const struct inet_packet p = inet_packet_readdress(packet, &packet->from, &d->key.local,
							   data);

	if (!inet_end_is_multicast(&p.to) && !inet_end_is_link_local(&p.to))
		inet_raw_send(d->all->to_job, &p);
	else if (!is_jobs_own(d->all, &p.from))
		write_to_device(d->all, &p);
}

static void tapped(void *ctx, const struct inet_packet *p)
{
	const struct inet_key shadow = { .local = p->to, .protocol = IPPROTO_TCP };
	const struct detours *all = ctx;
	struct detour *d;

	HASH_FIND(shadow_hh, all->by_shadow, &shadow, sizeof(shadow), d);
	if (!d || (d->key.peer.port && memcmp(&d->key.peer, &p->from, sizeof(p->from)) != 0))
		return;
	d->was_used = true;
	to_job(d, p);
}

static void udp_readable(uv_poll_t *poll, int status, int events)
{
	struct detour *d = poll->data;

	(void)events;
	if (status) { /* libuv has stopped the handle, because the socket has an error. */
		inet_datagram_receive(d->fd, &d->shadow.local, MSG_ERRQUEUE, to_job, d);
		uv_poll_start(poll, UV_READABLE, udp_readable);
	}
	for (int i = 0; i < UDP_BATCH; i++)
		if (inet_datagram_receive(d->fd, &d->shadow.local, 0, to_job, d))
			break;
}

static void from_job(const struct detour *d, const struct inet_packet *packet)
{
	static uint8_t data[INET_PACKET_MAX];
	const struct inet_packet p = inet_packet_readdress(packet, &d->shadow.local, &packet->to,
							   data);

	if (p.protocol == IPPROTO_TCP)
		inet_raw_send(&d->all->raw, &p);
	else
		inet_datagram_send(d->fd, inet_end_family(&p.to), &p);
}

/* ---- beginning and end ---- */

static int update_tap(struct detours *all)
{
	struct port_set ports = { 0 };

	for (const struct detour *d = all->by_key; d; d = d->hh.next)
		if (d->key.protocol == IPPROTO_TCP)
			port_set_add(&ports, d->shadow.local.port);
	return all->tap ? tap_select(all->tap, &ports) : 0;
}

static int open_tap(struct detours *all)
{
	const struct socket_owner own = socket_owner_set(all->owner);
	int r = inet_raw_open(&all->raw, NETNS_HERE, 0);

	socket_owner_set(own);
	return r ? r : tap_new(all->loop, tapped, all, &all->tap);
}

static int local_end(int fd, struct inet_end *ret_end)
{
	union inet_sockaddr sa = { 0 };
	socklen_t len = sizeof(sa);

	if (getsockname(fd, &sa.any, &len))
		return -errno;
	*ret_end = inet_end_of(&sa);
	return 0;
}

/* Connecting a UDP socket sends nothing, and tells which address this node would use. */
static int source_for(const struct inet_end *to, struct inet_end *ret_end)
{
	const int family = inet_end_family(to);
	_cleanup_close_ int probe = netns_socket(NETNS_HERE, family, SOCK_DGRAM, 0);
	union inet_sockaddr sa;

	if (probe < 0)
		return probe;
	if (connect(probe, &sa.any, inet_end_sockaddr(to, family, &sa)))
		return -errno;
	return local_end(probe, ret_end);
}

static int set_multicast_link(int fd, int family, int link)
{
	const struct ip_mreqn v4 = { .imr_ifindex = link };

	if (family == AF_INET6)
		return inet_option_set(fd, IPPROTO_IPV6, IPV6_MULTICAST_IF, link);
	return setsockopt(fd, IPPROTO_IP, IP_MULTICAST_IF, &v4, sizeof(v4)) ? -errno : 0;
}

/* Returns a shadow for packets to PEER, and gives SHADOW its address and port; or -errno. */
static int open_shadow(const struct detours *all, const struct inet_end *peer, int link,
		       struct inet_key *shadow)
{
	const int family = inet_end_family(peer);
	_cleanup_close_ int fd = -1;
	int r;

	shadow->local = inet_end_make(family, &in6addr_any, 0);
	r = inet_end_is_multicast(peer) ? 0 : source_for(peer, &shadow->local);
	shadow->local.port = 0;
	fd = r ? r : shadow_open(shadow, SHADOW_FREE_PORT, all->owner);
	r = fd < 0 ? fd : local_end(fd, &shadow->local);
	if (!r && link)
		r = set_multicast_link(fd, family, link);
	return r ? r : TAKE_FD(fd);
}

static void closed(uv_handle_t *poll)
{
	struct detour *d = poll->data;

	close(d->fd);
	free(d);
}

static void end(struct detours *all, struct detour *d)
{
	HASH_DELETE(hh, all->by_key, d);
	HASH_DELETE(shadow_hh, all->by_shadow, d);
	uv_close((uv_handle_t *)&d->poll, closed);
}

/* Takes FD, which may be -errno. */
static struct detour *add(struct detours *all, const struct inet_key *key,
			  const struct inet_key *shadow, int fd)
{
	const bool is_tcp = key->protocol == IPPROTO_TCP;
	struct detour *d = malloc(sizeof(*d));

	if (d)
		*d = (struct detour){ *key, *shadow, all, fd, .poll.data = d };
	if (!d || fd < 0 || HASH_COUNT(all->by_key) >= DETOURS_MAX ||
	    (is_tcp && !all->tap && open_tap(all)) || uv_poll_init(all->loop, &d->poll, fd)) {
		cleanup_close_p(&fd);
		free(d);
		return NULL;
	}
	HASH_ADD(hh, all->by_key, key, sizeof(d->key), d);
	HASH_ADD(shadow_hh, all->by_shadow, shadow, sizeof(d->shadow), d);
	if (!(is_tcp ? update_tap(all) : uv_poll_start(&d->poll, UV_READABLE, udp_readable)))
		return d;
	end(all, d);
	return NULL;
}

static struct detour *begin(struct detours *all, const struct inet_key *key, int link)
{
	struct inet_key shadow = { .protocol = key->protocol };
	const int fd = open_shadow(all, &key->peer, link, &shadow);

	return add(all, key, &shadow, fd);
}

int detours_add_port(struct detours *all, const struct inet_key *key, int fd)
{
	return add(all, key, key, fd) ? 0 : -ENOMEM;
}

/* The job reads this node's resolv.conf, so a stub resolver that it finds there is this node's. */
static bool is_own_resolver(const struct inet_end *to)
{
	char text[IP_TEXT_MAX];
	struct ip ip;

	if (to->port != 53 || !inet_end_is_loopback(to))
		return false;
	TEXT_FILE_FOREACH("/etc/resolv.conf", '\n', f) {
		if (sscanf(f.line, "nameserver %45s", text) == 1 && !ip_parse(text, &ip) &&
		    ip.family == inet_end_family(to) &&
		    !memcmp(ip.bytes, inet_end_bytes(to), ip_size(ip.family)))
			return true;
	}
	return false;
}

static bool send_on(struct detour *d, const struct inet_packet *p)
{
	if (!d)
		return false;
	d->nr_missed = 0;
	from_job(d, p);
	return true;
}

bool detours_force(struct detours *all, const struct inet_packet *p, int link)
{
	const struct inet_key key = { p->from, p->to, .protocol = p->protocol };
	struct detour *d = find(all, &key);

	if (!d && (p->protocol == IPPROTO_UDP || inet_packet_is_syn(p)))
		d = begin(all, &key, link);
	return send_on(d, p);
}

bool detours_send_from_port(struct detours *all, const struct inet_packet *p)
{
	const struct inet_key key = { p->from, p->to, .protocol = p->protocol };
	const struct inet_key port = inet_key_port(&key);

	return send_on(find(all, &key) ?: find(all, &port), p);
}

void detours_use(struct detours *all, const struct inet_key *key)
{
	struct detour *d = find(all, key);

	if (d)
		d->was_used = true;
}

bool detours_was_used(const struct detours *all, const struct inet_key *key)
{
	const struct detour *d = find(all, key);

	return d && d->was_used;
}

bool detours_send(struct detours *all, const struct inet_packet *p, enum gateway_state state)
{
	const struct inet_key key = { p->from, p->to, .protocol = p->protocol };
	struct detour *d = find(all, &key);

	if (p->protocol == IPPROTO_UDP || inet_packet_is_syn(p)) {
		if (!is_own_resolver(&p->to) && !claims_takes_detour(p, state)) {
			/* A UDP socket may still get answers on its detour. */
			if (d && p->protocol == IPPROTO_TCP)
				end(all, d);
			return false;
		}
		d = d ? d : begin(all, &key, 0);
	}
	return send_on(d, p);
}

bool detours_have(const struct detours *all, const struct inet_key *key)
{
	return find(all, key);
}

bool detours_keep(struct detours *all, const struct inet_key *key)
{
	struct detour *d = find(all, key);

	if (key->protocol == IPPROTO_UDP)
		port_set_add(&all->udp_in_use, key->local.port);
	if (d)
		d->nr_missed = 0;
	return d;
}

void detours_sweep(struct detours *all)
{
	const unsigned before = HASH_COUNT(all->by_key);
	struct detour *d, *next;

	HASH_ITER(hh, all->by_key, d, next) {
		if (d->key.protocol == IPPROTO_UDP && d->key.peer.port &&
		    port_set_has(&all->udp_in_use, d->key.local.port))
			d->nr_missed = 0;
		if (d->nr_missed++ > MISSES_MAX)
			end(all, d);
	}
	all->udp_in_use = (struct port_set){ 0 };
	if (HASH_COUNT(all->by_key) != before)
		update_tap(all);
}
