/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A gateway during a move. Packets go to the old stay until the new one is live, so a move whose
 * outcome the gateway never learns stops no traffic. The gateway keeps a copy of each TCP packet
 * that a lock drops, and repeats it to whichever side goes on. No peer waits for a timeout.
 */
#include <errno.h>
#include <fcntl.h>

#include "common/cleanup.h"
#include "migrate/net/forward/leftovers.h"
#include "migrate/net/forward/gateway.h"
#include "migrate/net/inet_datagram.h"
#include "migrate/net/inet_sockets.h"

enum { KEPT_MAX = 32 << 20, DRAIN_MAX = 100000 };

void move_keep(struct gateway *g, const struct claim *c, const struct inet_packet *p)
{
	struct move *m = &g->move;

	if (c->is_moving && p->protocol == IPPROTO_TCP && m->kept.len < KEPT_MAX &&
	    (g->claims.is_locked || inet_packet_is_syn(p)))
		inet_packet_put(&m->kept, p);
}

static void keep_datagram(void *kept, const struct inet_packet *p)
{
	inet_packet_put(kept, p);
}

static void keep_datagrams(struct gateway *g, const struct claim *c)
{
	for (const struct shadow *s = c->shadows; s; s = s->next)
		for (int i = 0; i < DRAIN_MAX; i++)
			if (inet_datagram_receive(s->fd, &c->key.local, 0, keep_datagram,
						  &g->move.kept) == -EAGAIN)
				break;
}

static void repeat(void *ctx, const struct inet_packet *p)
{
	struct gateway *g = ctx;
	const struct claim *c = claims_receiver(&g->claims, p);
	struct stay *stay = c ? gateway_stay(g, c->stay) : NULL;

	if (stay)
		link_add(&stay->link, p);
	else if (!c || c->stay == STAY_HERE)
		inet_raw_send(&g->raw, p);
}

/*
 * The sockets are this node's own again. A packet can still reach a shadow instead until that is
 * closed, so the tap is read once more afterwards.
 */
static void hand_back(struct gateway *g)
{
	struct claim *c, *next;

	for (c = g->claims.by_key; c; c = c->hh.next) {
		if (!c->is_moving)
			continue;
		if (c->key.protocol == IPPROTO_UDP && g->move.is_return)
			keep_datagrams(g, c);
		ports_close_shadows(g, c);
	}
	tap_drain(g->tap);
	HASH_ITER(hh, g->claims.by_key, c, next) {
		if (c->is_moving && !c->key.peer.port) {
			ports_release(g, c);
		} else if (c->is_moving) { /* Its port may still be the old stay's. */
			c->is_moving = false;
			c->stay = STAY_HERE;
		}
	}
}

/* The moving claims go to STAY. */
static void finish(struct gateway *g, uint64_t stay)
{
	struct move *m = &g->move;
	struct wire_blob kept;
	struct claim *c, *next;

	if (stay == STAY_HERE)
		hand_back(g);
	HASH_ITER(hh, g->claims.by_key, c, next) {
		if (!c->is_moving)
			continue;
		c->is_moving = false;
		c->is_ephemeral &= c->stay == stay;
		c->is_new = true;
		c->stay = stay;
		for (struct shadow *s = c->shadows; s && m->is_return && !s->is_cover; s = s->next)
			shadow_share(s->fd, false, g->f->rec.uid);
		if (c->key.protocol == IPPROTO_UDP && m->from == STAY_HERE)
			ports_adopt_udp(g, c);
		ports_watch(g, c, true);
		if (!gateway_stay(g, stay))
			ports_release(g, c);
	}
	ports_update_tap(g);
	kept = wire_blob_of(&m->kept);
	link_each(&kept, repeat, g);
	wire_writer_release(&m->kept);
	*m = (struct move){ 0 };
	g->claims.is_locked = false;
}

void move_abort(struct gateway *g)
{
	struct stay *to = gateway_stay(g, g->move.to);

	if (g->move.to)
		finish(g, g->move.from);
	if (to)
		gateway_end_stay(g, to);
}

/* The processes that remain must not pick a port that the others have taken along. */
static void give_up_moving_ports(struct gateway *g, struct stay *from)
{
	for (const struct claim *c = g->claims.by_key; c; c = c->hh.next) {
		if (!c->is_moving || !port_set_has(&from->ephemeral, c->key.local.port))
			continue;
		port_set_remove(&from->ephemeral, c->key.local.port);
		from->nr_ephemeral--;
		from->ephemeral_changed = true;
	}
}

static void complete(struct gateway *g, uint64_t stay)
{
	struct stay *from = gateway_stay(g, g->move.from);

	if (from && g->move.is_part)
		give_up_moving_ports(g, from);
	else if (from)
		from->has_left = true;
	finish(g, stay);
}

static int go_live(struct gateway *g, struct stay *stay)
{
	struct forward_record *rec = &g->f->rec;
	bool is_return = stay->node == g->f->client.id.id;

	stay->is_live = true;
	if (stay->id == g->move.to) {
		complete(g, is_return ? STAY_HERE : stay->id);
	} else if (!rec->is_shared) { /* After a restart of the gateway, stays attach in any order.
				       */
		stay->has_left |= stay->moves < rec->moves;
		for (struct stay *other = g->stays; other; other = other->next)
			other->has_left |= other->moves < stay->moves;
	}
	if (stay->has_left)
		return 0;
	rec->stay = stay->id;
	rec->node = stay->node;
	rec->moves = stay->moves;
	forward_record_update(g->f->client.state_dir, rec);
	if (is_return)
		gateway_end_stay(g, stay);
	return 0;
}

static int open_move(struct gateway *g, uint64_t from, const struct msg_forward_step_req *step)
{
	struct forward_record *rec = &g->f->rec;
	struct stay *to;

	if (!gateway_is_current(g, from) || !step->move || step->move == from)
		return -EINVAL;
	if (g->move.to && !g->move.abort_at_ms && g->move.from != from &&
	    gateway_is_current(g, g->move.from))
		return -EBUSY;
	move_abort(g);
	/* The first stay is known from the record. */
	to = gateway_stay(g, step->move) ?:
					   gateway_add_stay(g, step->move, step->node, step->moves);
	if (!to)
		return -ENOMEM;
	g->move = (struct move){ from, to->id, step->node == g->f->client.id.id,
				 .is_part = step->step == STEP_OPEN_PART };
	if (g->move.is_part && !rec->is_shared) {
		rec->is_shared = true;
		forward_record_update(g->f->client.state_dir, rec);
	}
	if (g->move.is_return)
		return 0;
	ports_reserve(g, to, 0);
	return to->nr_ephemeral ? 0 : -EADDRINUSE;
}

/* ---- the sockets of the move ---- */

static int mark_port(struct gateway *g, const struct inet_key *key, enum socket_use use)
{
	struct claim *c = claims_find(&g->claims, key);
	int r;

	if (!c && use == SOCKET_CLOSED)
		return 0; /* It may not have its port any more, so it must ask like a new one. */
	if (!c && g->move.from != STAY_HERE && (r = ports_grant(g, g->move.from, key)))
		return r;
	c = claims_find(&g->claims, key);
	c = c ? c : claims_add(&g->claims, key, STAY_HERE);
	if (!c)
		return -ENOMEM;
	c->is_moving |= c->stay == g->move.from;
	g->ports_changed = true;
	return 0;
}

/* A connection needs a claim of its own only if it goes another way than its port. */
static int mark_connection(struct gateway *g, const struct inet_key *key, bool moves)
{
	struct claim *c = claims_find(&g->claims, key);
	int r;

	/* A move gives the job no connection from a port that it could not bind. */
	if (!c && moves && g->move.from != STAY_HERE && (r = ports_grant(g, g->move.from, key)))
		return r;
	c = c ? c : claims_find(&g->claims, key);
	if (c && c->key.peer.port) {
		c->nr_missed = 0;
		c->is_moving = moves && c->stay == g->move.from;
		return 0;
	}
	if (moves == (c && c->is_moving))
		return 0;
	c = claims_add(&g->claims, key, g->move.from);
	if (!c)
		return -ENOMEM;
	c->is_moving = moves;
	g->ports_changed = true;
	return 0;
}

static int mark(struct gateway *g, const struct wire_blob *sockets, bool connections)
{
	struct wire_reader reader = wire_reader_of(sockets);
	enum socket_use use;
	struct inet_key key;
	int r = 0;

	while (!r && socket_entry_get(&reader, &key, &use))
		if (connections && key.peer.port)
			r = mark_connection(g, &key, use != SOCKET_STAYING);
		else if (!connections && !key.peer.port)
			r = mark_port(g, &key, use);
	return r;
}

/* The shadows must exist before the original is killed, and make way before the copy binds here. */
static int prepare_shadows(struct gateway *g, struct claim *c)
{
	const struct move *m = &g->move;
	int r = 0;

	if (c->key.peer.port && c->is_moving && (m->is_return || m->from == STAY_HERE))
		return ports_cover(g, c);
	if (c->key.peer.port)
		return c->stay == STAY_HERE ? 0 : ports_shadow_connection(g, c);
	if (!c->is_moving)
		return 0;
	ports_watch(g, c, false);
	if (!c->shadows && c->key.protocol == IPPROTO_TCP)
		r = ports_open_shadow(g, c, SHADOW_TAKEN_PORT);
	for (struct shadow *s = c->shadows; s && m->is_return && !r; s = s->next)
		r = shadow_share(s->fd, true, 0);
	return r;
}

static int stop(struct gateway *g, const struct wire_blob *sockets)
{
	struct claim *c, *next;
	int r;

	/* The list is final. Listeners and connections that it lacks have been closed. */
	HASH_ITER(hh, g->claims.by_key, c, next) {
		c->is_moving = false;
		c->nr_missed += c->key.peer.port && c->stay == g->move.from;
		if (c->stay == STAY_HERE && !c->key.peer.port)
			ports_release(g, c);
	}
	g->claims.is_locked = true;
	r = mark(g, sockets, false);
	r = r ? r : mark(g, sockets, true);
	HASH_ITER(hh, g->claims.by_key, c, next) {
		if (r)
			break;
		if (c->key.peer.port && c->stay == g->move.from && c->nr_missed)
			ports_release(g, c);
		else
			r = prepare_shadows(g, c);
	}
	if (!r && g->move.is_return)
		leftovers_clear(g->diag, &g->claims, sockets);
	return r;
}

static int take_udp(void *ctx, const struct inet_socket *socket, int fd)
{
	struct gateway *g = ctx;
	struct claim *c = claims_find(&g->claims, &socket->key);

	if (!c || !c->is_moving || socket->key.protocol != IPPROTO_UDP)
		return 0;
	fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	return ports_add_shadow(g, c, fd < 0 ? -errno : fd);
}

/* The originals become the shadows, so no datagram in their queues is lost or repeated. */
static int take(struct gateway *g, pid_t root)
{
	_cleanup_inet_sockets_ struct inet_sockets sockets = { 0 };
	int r = g->move.from == STAY_HERE ? inet_sockets_list(&sockets, root) : -EINVAL;

	return r ? r : inet_sockets_each(&sockets, take_udp, g);
}

int move_step(struct gateway *g, uint64_t from, const struct msg_forward_step_req *step)
{
	struct stay *stay = gateway_stay(g, step->move);
	int r;

	if (step->step == STEP_OPEN || step->step == STEP_OPEN_PART)
		return open_move(g, from, step);
	if (step->step == STEP_LIVE)
		return stay && (from == stay->id || from == STAY_HERE) ? go_live(g, stay) : -ESRCH;
	if (!g->move.to || step->move != g->move.to || from != g->move.from)
		return -ESRCH;
	switch (step->step) {
	case STEP_QUIESCE:
		r = mark(g, &step->sockets, false);
		break;
	case STEP_STOP:
		r = stop(g, &step->sockets);
		break;
	case STEP_TAKE:
		return take(g, (pid_t)step->pid);
	case STEP_ABORT:
		move_abort(g);
		return 0;
	default:
		return -ENOSYS;
	}
	return r ? r : ports_update_tap(g);
}
