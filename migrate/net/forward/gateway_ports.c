/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A gateway's claims with their shadows: granting and releasing ports. */
#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <unistd.h>
#include <utlist.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/file.h"
#include "common/text_file.h"
#include "migrate/net/forward/gateway.h"
#include "migrate/net/forward/network.h"
#include "common/net/inet_diag.h"
#include "migrate/net/inet_sockets.h"

#define BOUND_FILE "bound-ports" /* in the run directory */

enum { UNCOVER_MS = 50, EPHEMERAL_MAX = 4096, BOUND_FRESH_MS = 500, BOUND_FILE_MAX = 4 << 20 };

/* ---- shadows ---- */

int ports_add_shadow(struct gateway *g, struct claim *c, int fd)
{
	struct shadow *s = fd < 0 ? NULL : malloc(sizeof(*s));

	if (!s) {
		if (fd >= 0)
			close(fd);
		return fd < 0 ? fd : -ENOMEM;
	}
	*s = (struct shadow){ fd, inet_option_get(fd, SOL_SOCKET, SO_DOMAIN), .claim = c };
	LL_PREPEND(c->shadows, s);
	g->ports_changed = true;
	return 0;
}

int ports_open_shadow(struct gateway *g, struct claim *c, enum shadow_kind kind)
{
	return ports_add_shadow(g, c, shadow_open(&c->key, kind, g->owner));
}

static void set_reuse(const struct claim *c, bool reuse)
{
	for (const struct shadow *s = c->shadows; s; s = s->next)
		inet_option_set(s->fd, SOL_SOCKET, SO_REUSEADDR, reuse);
}

void ports_adopt_udp(struct gateway *g, struct claim *c)
{
	bool hears_all = false;

	for (const struct shadow *s = c->shadows; s; s = s->next) {
		union inet_sockaddr peer;

		shadow_adopt_udp(s->fd);
		hears_all |= getpeername(s->fd, &peer.any, &(socklen_t){ sizeof(peer) }) != 0;
	}
	if (hears_all)
		return;
	/* The job may connect to another peer. Disconnecting the shadow could free its port. */
	set_reuse(c, true);
	ports_open_shadow(g, c, SHADOW_TAKEN_PORT);
	set_reuse(c, false);
}

void ports_watch(struct gateway *g, struct claim *c, bool watch)
{
	for (struct shadow *s = c->shadows; s && c->key.protocol == IPPROTO_UDP; s = s->next)
		epoll_ctl(g->udp_epoll, watch ? EPOLL_CTL_ADD : EPOLL_CTL_DEL, s->fd,
			  &(struct epoll_event){ EPOLLIN, { .ptr = s } });
}

void ports_close_shadows(struct gateway *g, struct claim *c)
{
	struct shadow *s, *next;

	ports_watch(g, c, false);
	LL_FOREACH_SAFE(c->shadows, s, next) {
		g->nr_covers -= s->is_cover;
		close(s->fd);
		free(s);
	}
	c->shadows = NULL;
}

static bool has_cover(const struct claim *c)
{
	return c->shadows && c->shadows->is_cover;
}

/* The new socket exists before the old one is closed: a packet in between would get a reset. */
static int replace_shadow(struct gateway *g, struct claim *c, int fd)
{
	if (fd >= 0)
		ports_close_shadows(g, c);
	return ports_add_shadow(g, c, fd);
}

static int uncover(struct gateway *g, struct claim *c)
{
	return replace_shadow(g, c, shadow_open(&c->key, SHADOW_CONNECTION, g->owner));
}

static void uncover_all(uv_timer_t *timer)
{
	struct gateway *g = timer->data;

	for (struct claim *c = g->claims.by_key; c; c = c->hh.next)
		if (has_cover(c) && !c->is_moving)
			uncover(g, c);
	if (!g->nr_covers)
		uv_timer_stop(timer);
}

int ports_cover(struct gateway *g, struct claim *c)
{
	const struct inet_key port = inet_key_port(&c->key);
	int r;

	if (has_cover(c))
		return 0;
	r = replace_shadow(g, c, shadow_open(&port, SHADOW_TAKEN_PORT, (struct socket_owner){ 0 }));
	if (r)
		return r;
	c->shadows->is_cover = true;
	if (!g->nr_covers++)
		uv_timer_start(&g->uncover, uncover_all, UNCOVER_MS, UNCOVER_MS);
	return shadow_share(c->shadows->fd, true, 0);
}

int ports_shadow_connection(struct gateway *g, struct claim *c)
{
	return c->shadows || !uncover(g, c) ? 0 : ports_cover(g, c);
}

void ports_release(struct gateway *g, struct claim *c)
{
	ports_close_shadows(g, c);
	g->released_at_ms = monotonic_ms();
	claims_remove(&g->claims, c);
	g->ports_changed = true;
}

int ports_update_tap(struct gateway *g)
{
	struct port_set ports = { 0 };

	if (!g->ports_changed)
		return 0;
	g->ports_changed = false;
	for (const struct claim *c = g->claims.by_key; c; c = c->hh.next)
		if (c->key.protocol == IPPROTO_TCP && (c->stay != STAY_HERE || c->is_moving))
			port_set_add(&ports, c->key.local.port);
	return tap_select(g->tap, &ports);
}

/* ---- new ports ---- */

static int claim_port(struct gateway *g, uint64_t stay, const struct inet_key *key,
		      enum shadow_kind kind, struct claim **ret_claim)
{
	struct claim *c = claims_add(&g->claims, key, stay);
	int r = c ? ports_open_shadow(g, c, kind) : -ENOMEM;

	if (r && c)
		claims_remove(&g->claims, c);
	if (r)
		return r;
	ports_watch(g, c, true);
	*ret_claim = c;
	return 0;
}

struct new_port {
	struct claims *claims;
	const struct claim *claim;
	int error;
};

static void leave_connection(void *ctx, const struct inet_entry *e)
{
	struct new_port *p = ctx;

	if (e->key.peer.port && claims_find(p->claims, &e->key) == p->claim &&
	    !claims_add(p->claims, &e->key, STAY_HERE))
		p->error = -ENOMEM;
}

/*
 * An earlier server on this node can still have connections on the port. The job must not get their
 * packets, which it would answer with a reset.
 */
static int leave_connections(struct gateway *g, const struct claim *c)
{
	struct new_port p = { &g->claims, c, 0 };
	int r = inet_diag_each(g->diag, IPPROTO_TCP, INET_STATES_CONNECTED, leave_connection, &p);

	return r ? r : p.error;
}

int ports_grant(struct gateway *g, uint64_t stay, const struct inet_key *key)
{
	const struct inet_key port = inet_key_port(key);
	struct claim *c, *next;
	int r;

	if (!claims_may_bind(&g->claims, &port))
		return -EACCES;
	/* A packet has claimed one address of a socket that is bound to all. */
	if (inet_end_is_wildcard(&port.local))
		HASH_ITER(hh, g->claims.by_key, c, next)
			if (c->stay == stay && !c->key.peer.port && inet_key_covers(&port, &c->key))
				ports_release(g, c);
	r = claim_port(g, stay, &port, SHADOW_PORT, &c);
	if (!r && port.protocol == IPPROTO_TCP && (r = leave_connections(g, c)))
		ports_release(g, c);
	return r;
}

/* The job's kernel has one set of ephemeral ports for both protocols. */
static int reserve_one(struct gateway *g, struct stay *stay, uint16_t port)
{
	int family = g->raw.v6 < 0 ? AF_INET : AF_INET6;
	const struct inet_key tcp = { inet_end_make(family, &in6addr_any, port),
				      .protocol = IPPROTO_TCP, .is_dual = family == AF_INET6 };
	struct inet_key udp = tcp;
	struct claim *first, *second;
	int r;

	udp.protocol = IPPROTO_UDP;
	if (claims_find(&g->claims, &tcp) || claims_find(&g->claims, &udp))
		return -EADDRINUSE;
	r = claim_port(g, stay->id, &tcp, SHADOW_FREE_PORT, &first);
	if (r)
		return r;
	r = claim_port(g, stay->id, &udp, SHADOW_FREE_PORT, &second);
	if (r) {
		ports_release(g, first);
		return r;
	}
	first->is_ephemeral = second->is_ephemeral = true;
	port_set_add(&stay->ephemeral, port);
	stay->nr_ephemeral++;
	stay->ephemeral_changed = true;
	return 0;
}

static void note_listener(void *ports, const struct inet_entry *e)
{
	port_set_add(ports, e->key.local.port);
}

/* The job has gone on using them, so the gateways must not exchange their ports in a reboot. */
static void reserve_former(struct gateway *g, struct stay *stay)
{
	struct port_set former;

	if (stay->id != g->f->rec.stay ||
	    !forward_ports_load(g->f->client.state_dir, &g->f->rec, FORWARD_EPHEMERAL, &former))
		return;
	for (unsigned port = UINT16_MAX; port; port--)
		if (port_set_has(&former, port))
			reserve_one(g, stay, (uint16_t)port);
}

/* From the top down, because the node does not hand out the highest ports itself. */
void ports_reserve(struct gateway *g, struct stay *stay, unsigned wanted)
{
	struct port_set busy = { 0 };
	int r = 0;

	wanted = wanted < EPHEMERAL_MAX ? wanted : EPHEMERAL_MAX;
	if (!stay->nr_ephemeral) {
		reserve_former(g, stay);
		/* Those that are missing are in use, by the job as a rule. */
		wanted = stay->nr_ephemeral > wanted / 2 ? 0 : wanted;
	}
	if (stay->nr_ephemeral && stay->nr_ephemeral >= wanted)
		return;
	/* That is faster than trying the ports of all other jobs. */
	inet_diag_each(g->diag, IPPROTO_TCP, INET_STATE(TCP_LISTEN), note_listener, &busy);
	forward_ports_add_all(g->f->client.state_dir, &busy);
	for (unsigned at = UINT16_MAX; claims_share(at) && (!r || r == -EADDRINUSE); at--) {
		const unsigned port = claims_port_at(at, g->f->client.id.id);

		if (stay->nr_ephemeral >= wanted && stay->nr_ephemeral >= claims_share(port))
			break;
		if (!port_set_has(&busy, port))
			r = reserve_one(g, stay, (uint16_t)port);
	}
	/* Without the file the job only gets other ports after a restart. */
	forward_ports_store(g->f->client.state_dir, &g->f->rec, FORWARD_EPHEMERAL,
			    &stay->ephemeral);
}

/* ---- reports ---- */

/* Returns false if the socket cannot have its port. */
static bool take_entry(struct gateway *g, const struct stay *stay, const struct inet_key *key)
{
	struct claim *c = claims_find(&g->claims, key);

	/* An earlier stay lists the original's sockets until they are closed. */
	if (!c)
		return stay->has_left || !ports_grant(g, stay->id, key);
	if (c->stay != stay->id)
		return true;
	if (!key->peer.port || c->key.peer.port) {
		c->nr_missed = 0;
	} else if (c->nr_missed && !c->is_ephemeral && !c->is_new && !g->move.to) {
		/* The connection outlives its listener, whose port becomes free. */
		struct claim *own = claims_add(&g->claims, key, stay->id);

		if (!own || ports_shadow_connection(g, own))
			c->nr_missed = 0;
	}
	return true;
}

/* After a reboot, no other gateway may reserve these before the job has asked for them again. */
static void store_bound(struct gateway *g)
{
	struct port_set bound = { 0 };

	for (const struct claim *c = g->claims.by_key; c; c = c->hh.next)
		if (!c->is_ephemeral && !c->key.peer.port)
			port_set_add(&bound, c->key.local.port);
	if (memcmp(&bound, &g->bound, sizeof(bound)) != 0 &&
	    !forward_ports_store(g->f->client.state_dir, &g->f->rec, FORWARD_BOUND, &bound))
		g->bound = bound;
}

void ports_report(struct gateway *g, const struct stay *stay, const struct wire_blob *sockets,
		  struct wire_writer *denied)
{
	struct claim *c, *next;
	enum socket_use use;
	struct inet_key key;

	for (c = g->claims.by_key; c; c = c->hh.next)
		c->nr_missed += c->stay == stay->id;
	for (int connections = 0; connections <= 1; connections++)
		for (struct wire_reader r = wire_reader_of(sockets);
		     socket_entry_get(&r, &key, &use);)
			if ((key.peer.port != 0) == connections && !take_entry(g, stay, &key))
				socket_entry_put(denied, &key, use);
	HASH_ITER(hh, g->claims.by_key, c, next) {
		/* A long list of connections can miss one while others open and close. */
		unsigned allowed = c->key.peer.port ? 1 : 0;

		if (c->stay != stay->id)
			continue;
		if (c->nr_missed > allowed && !c->is_new && !c->is_ephemeral && !c->is_moving)
			ports_release(g, c);
		else
			c->is_new = false;
	}
	store_bound(g);
}

/* ---- the node's other ports ---- */

static void add_entry(void *list, const struct inet_entry *e)
{
	socket_entry_put(list, &e->key, SOCKET_ACTIVE);
}

/* The others change too fast to be worth a list. */
static void add_well_known(const struct gateway *g, int protocol, int state,
			   struct wire_writer *list)
{
	inet_diag_each_up_to(g->diag, protocol, INET_STATE(state), CLAIMS_WELL_KNOWN_END - 1,
			     add_entry, list);
}

/* An older list than the gateway's last release could have that shadow. */
static bool load_bound(const struct gateway *g, struct wire_writer *list)
{
	_cleanup_free_ char *bytes = NULL;
	uint64_t made_ms;
	size_t len;

	if (file_load(g->f->run_dir, BOUND_FILE, BOUND_FILE_MAX, &bytes, &len) ||
	    len < sizeof(made_ms))
		return false;
	made_ms = get_le64((const uint8_t *)bytes);
	return made_ms > g->released_at_ms && monotonic_ms() - made_ms < BOUND_FRESH_MS &&
	       !wire_put_bytes(list, bytes, len);
}

/*
 * LIST gets the time, and the node's well-known ports. Each listing walks the shadows of all jobs,
 * so the gateways share the result.
 */
static void list_bound(const struct gateway *g, struct wire_writer *list)
{
	char own[sizeof(BOUND_FILE) + 16];
	uint8_t now[sizeof(uint64_t)];

	if (load_bound(g, list))
		return;
	put_le64(now, monotonic_ms());
	wire_put_bytes(list, now, sizeof(now));
	add_well_known(g, IPPROTO_TCP, TCP_LISTEN, list);
	add_well_known(g, IPPROTO_UDP, TCP_CLOSE, list);
	snprintf(own, sizeof(own), BOUND_FILE "-%d", getpid());
	if (!list->err && !file_replace(g->f->run_dir, own, list->buf, list->len, 0600))
		(void)!rename(PATH_JOIN(g->f->run_dir, own), PATH_JOIN(g->f->run_dir, BOUND_FILE));
}

void ports_list_taken(struct gateway *g, struct wire_writer *w)
{
	struct wire_writer list = { 0 };
	struct wire_reader r = { 0 };
	enum socket_use use;
	struct inet_key key;

	list_bound(g, &list);
	if (!list.err)
		r = (struct wire_reader){ list.buf + sizeof(uint64_t), list.buf + list.len };
	while (r.p != r.end && socket_entry_get(&r, &key, &use))
		if (!claims_find(&g->claims, &key))
			socket_entry_put(w, &key, use);
	wire_writer_release(&list);
}
