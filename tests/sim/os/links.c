/* SPDX-License-Identifier: GPL-2.0-or-later */
/* wire/transport.h in memory. Takes the place of tcp_transport_new(): TLS is not even linked, what it proves is known. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "tests/sim/os/os.h"
#include "wire/transport.h"


enum { KEEPALIVE_MS = 5000 }; /* tcp_stream.c */

struct listener {
	uv_loop_t *loop;
	uint16_t port;
	stream_accepted accepted;
	void *ctx;
	bool closed; /* somebody may be dialling */
	struct listener *next;
};

struct links {
	struct world *w;
	struct listener *listeners;
	struct stream *streams;
	bool cut[WORLD_PROCS_MAX][WORLD_PROCS_MAX]; /* from, to: what is sent stays on its way */
	unsigned tear_in[WORLD_PROCS_MAX];	    /* so many sends; 0: never */
};

struct sim_transport {
	struct transport base;
	uv_loop_t *loop;
};

struct stream {
	uv_loop_t *loop;
	struct stream *peer; /* NULL: gone */
	const struct stream_events *ev;
	void *ctx;
	struct wire_writer out;
	uint64_t arrival; /* of the last byte sent: what follows is not earlier */
	size_t flying;
	struct packet *stuck; /* sent, behind a cut */
	uint64_t stuck_since;
	bool ended, closing, deaf;
	unsigned refs; /* its user, and what is on its way to it */
	char address[64];
	struct stream *prev, *next; /* net->streams */
};

struct packet {
	struct packet *next;
	struct stream *to;
	size_t len;
	int err;
	uint8_t bytes[];
};

static struct process *of(const uv_loop_t *loop)
{
	return loop_process(loop);
}

struct links *links_new(struct world *w)
{
	struct links *n = calloc(1, sizeof(*n));

	n->w = w;
	return n;
}

static void unref(struct stream *s)
{
	if (--s->refs)
		return;
	DL_DELETE(of(s->loop)->links->streams, s);
	wire_writer_release(&s->out);
	free(s);
}

static void deliver(void *arg)
{
	struct packet *p = arg;
	struct stream *s = p->to;
	const uint8_t *at = p->bytes;

	if (s->peer)
		s->peer->flying -= p->len;
	for (size_t left = p->len; left && !s->closing && !s->ended && !s->deaf;) {
		size_t n;
		uint8_t *to = s->ev->space(s->ctx, &n);

		if (n > left)
			n = left;
		memcpy(to, at, n);
		at += n;
		left -= n;
		s->deaf = s->ev->received(s->ctx, n) < 0;
	}
	if (p->err && !s->closing && !s->ended) {
		s->ended = true;
		s->ev->ended(s->ctx, p->err, "closed by the other end");
	}
	free(p);
	unref(s);
}

static void on_its_way(struct stream *s, struct packet *p)
{
	struct world *w = of(s->loop)->w;
	uint64_t at = w->now + world_between(w, 50, 500);

	if (at < s->arrival)
		at = s->arrival;
	s->arrival = at;
	if (w->procs[of(p->to->loop)->proc].up)
		loop_post(p->to->loop, at - w->now, deliver, p);
}

/* tcp(7), TCP_USER_TIMEOUT: the sender gives up. */
static void give_up(void *arg)
{
	struct stream *s = arg;

	if (s->stuck && !s->ended && !s->closing && of(s->loop)->w->now >= s->stuck_since + 10000 * MS) {
		s->ended = true;
		s->ev->ended(s->ctx, -ETIMEDOUT, "no answer");
	}
	unref(s);
}

static void send_packet(struct stream *s, const void *buf, size_t len, int err)
{
	struct process *me = of(s->loop);
	struct packet *p;

	if (!s->peer || !me->w->procs[of(s->peer->loop)->proc].up)
		return;
	p = malloc(sizeof(*p) + len);
	*p = (struct packet){ .to = s->peer, .len = len, .err = err };
	if (len)
		memcpy(p->bytes, buf, len);
	s->flying += len;
	s->peer->refs++;
	if (!me->links->cut[me->proc][of(s->peer->loop)->proc] && !s->stuck) {
		on_its_way(s, p);
		return;
	}
	if (!s->stuck && me->w->procs[me->proc].up) {
		s->stuck_since = me->w->now;
		s->refs++;
		loop_post(s->loop, 10000 * MS, give_up, s);
	}
	LL_APPEND(s->stuck, p);
}

void links_cut(struct links *n, uint32_t a, uint32_t b, bool cut)
{
	struct stream *s;
	struct packet *p, *next;

	n->cut[a][b] = cut;
	if (cut)
		return;
	DL_FOREACH(n->streams, s) {
		if (!s->stuck || of(s->loop)->proc != a || of(s->stuck->to->loop)->proc != b)
			continue;
		LL_FOREACH_SAFE(s->stuck, p, next)
			on_its_way(s, p);
		s->stuck = NULL;
	}
}

/* The process is dead: its kernel closes what it had open. */
void links_kill(struct links *n, uint32_t proc)
{
	struct listener **p = &n->listeners;
	struct stream *s;

	while (*p)
		if (of((*p)->loop)->proc == proc)
			*p = (*p)->next;
		else
			p = &(*p)->next;
	DL_FOREACH(n->streams, s)
		if (of(s->loop)->proc == proc && s->peer) {
			send_packet(s, NULL, 0, -ECONNRESET);
			s->peer->peer = NULL;
			s->peer = NULL;
		}
}

static void torn(void *arg)
{
	struct stream *s = arg;

	if (!s->closing && !s->ended) {
		s->ended = true;
		s->ev->ended(s->ctx, -EHOSTUNREACH, "the other end cannot be reached");
	}
	unref(s);
}

/* S hears after so long that its connection is gone. */
static void tell_torn(struct stream *s, uint64_t delay_us)
{
	struct process *p = of(s->loop);

	s->refs++;
	if (p->w->procs[p->proc].up)
		loop_post(s->loop, delay_us, torn, s);
}

static void abandon(struct stream *s, uint64_t delay_us)
{
	tell_torn(s->peer, delay_us);
	s->peer->peer = NULL;
	s->peer = NULL;
}

static void tear(struct stream *s, uint64_t here_us, uint64_t there_us)
{
	s->refs++;
	loop_post(s->loop, here_us, torn, s);
	abandon(s, there_us);
}

void links_lose_power(struct links *n, uint32_t proc, uint64_t down_us)
{
	uint64_t delay_us = down_us < KEEPALIVE_MS * MS ? down_us : KEEPALIVE_MS * MS;
	struct stream *s;

	DL_FOREACH(n->streams, s) {
		if (of(s->loop)->proc != proc)
			continue;
		if (s->peer)
			abandon(s, delay_us);
		else if (s->stuck) /* It was closed behind a cut, and the other end does not know that yet. */
			tell_torn(s->stuck->to, delay_us);
		s->stuck = NULL;
	}
}

void links_tear_later(struct links *n, uint32_t proc, unsigned nth)
{
	n->tear_in[proc] = nth;
}

/* Either end may be the first to hear of it, and the other one much later. */
static void send_part(struct stream *s)
{
	struct world *w = of(s->loop)->w;
	size_t len = world_chance(w, 300000) ? s->out.len : world_between(w, 0, s->out.len);
	uint64_t late_us = world_between(w, 1 * MS, world_chance(w, 700000) ? 5 * MS : 1000 * MS);

	world_log(w, of(s->loop)->proc, "the connection to %s is torn after %zu of %zu bytes", s->address, len, s->out.len);
	send_packet(s, s->out.buf, len, 0);
	if (world_chance(w, 500000))
		tear(s, 0, late_us);
	else
		tear(s, late_us, 1 * MS);
}

void links_tear(struct links *n, uint32_t a, uint32_t b)
{
	struct stream *s;

	DL_FOREACH(n->streams, s) {
		if (of(s->loop)->proc != a || !s->peer || of(s->peer->loop)->proc != b || s->closing || s->ended)
			continue;
		tear(s, 0, KEEPALIVE_MS * MS);
	}
}

/* ---- transport_ops ---- */

static int net_listen(struct transport *t, const char *host, uint16_t port, stream_accepted accepted, void *ctx,
		      uint16_t *ret_port)
{
	uv_loop_t *loop = ((struct sim_transport *)t)->loop;
	struct listener *l = calloc(1, sizeof(*l));

	(void)host;
	*l = (struct listener){ .loop = loop, .port = port, .accepted = accepted, .ctx = ctx, .next = of(loop)->links->listeners };
	of(loop)->links->listeners = l;
	loop_hold(loop, 1);
	*ret_port = port;
	return 0;
}

static struct stream *stream_new(uv_loop_t *loop, const char *host, unsigned port)
{
	struct stream *s = calloc(1, sizeof(*s));

	s->loop = loop;
	s->refs = 1;
	loop_hold(loop, 1);
	wire_writer_init(&s->out);
	snprintf(s->address, sizeof(s->address), "%s:%u", host, port);
	DL_APPEND(of(loop)->links->streams, s);
	return s;
}

static void opened(void *arg)
{
	struct stream *s = arg;

	if (!s->closing)
		s->ev->open(s->ctx);
	unref(s);
}

static void refused(void *arg)
{
	struct stream *s = arg;

	if (!s->closing) {
		s->ended = true;
		s->ev->ended(s->ctx, -ECONNREFUSED, "connection refused");
	}
	unref(s);
}

struct dial {
	struct listener *l;
	struct stream *from;
};

static void dialled(void *arg)
{
	struct dial *d = arg;
	struct stream *s;

	if (d->l->closed) {
		if (of(d->from->loop)->w->procs[of(d->from->loop)->proc].up)
			loop_post(d->from->loop, 200, refused, d->from);
		free(d);
		return;
	}
	s = stream_new(d->l->loop, of(d->from->loop)->host, 40000);

	if (!d->from->closing && of(s->loop)->w->procs[of(d->from->loop)->proc].up) {
		s->peer = d->from;
		d->from->peer = s;
		d->from->refs++, s->refs++; /* each other's */
		loop_post(d->from->loop, 100, opened, d->from);
		d->l->accepted(d->l->ctx, s);
	} else {
		loop_hold(s->loop, -1);
		unref(d->from);
		unref(s);
	}
	free(d);
}

static int net_connect(struct transport *t, const char *host, uint16_t port, const struct stream_events *ev, void *ctx,
		       struct stream **ret_s)
{
	uv_loop_t *loop = ((struct sim_transport *)t)->loop;
	struct stream *s = stream_new(loop, host, port);
	struct process *me = of(loop);
	struct listener *l;

	s->ev = ev;
	s->ctx = ctx;
	s->refs++;
	*ret_s = s;
	for (l = me->links->listeners; l; l = l->next)
		if (l->port == port && !strcmp(of(l->loop)->host, host) && me->w->procs[of(l->loop)->proc].up)
			break;
	if (l && (me->links->cut[me->proc][of(l->loop)->proc] || me->links->cut[of(l->loop)->proc][me->proc])) {
		s->refs--; /* no answer: who dials has a deadline */
	} else if (l) {
		struct dial *d = malloc(sizeof(*d));

		*d = (struct dial){ l, s };
		loop_post(l->loop, world_between(me->w, 50, 500), dialled, d);
	} else {
		loop_post(loop, 200, refused, s);
	}
	return 0;
}

static void net_attach(struct stream *s, const struct stream_events *ev, void *ctx)
{
	s->ev = ev;
	s->ctx = ctx;
	ev->open(ctx);
}

static struct wire_writer *net_out(struct stream *s)
{
	return &s->out;
}

static void net_flush(struct stream *s)
{
	unsigned *tear_in = &of(s->loop)->links->tear_in[of(s->loop)->proc];

	if (s->out.len && s->peer && *tear_in && !--*tear_in)
		send_part(s);
	else if (s->out.len)
		send_packet(s, s->out.buf, s->out.len, 0);
	s->out.len = 0;
}

static size_t net_backlog(const struct stream *s)
{
	return s->out.len + s->flying;
}

static void closed(void *arg)
{
	struct stream *s = arg;

	loop_hold(s->loop, -1);
	if (s->ev)
		s->ev->closed(s->ctx);
	unref(s);
}

static void net_close(struct stream *s)
{
	if (s->closing)
		return;
	net_flush(s);
	send_packet(s, NULL, 0, -ECONNRESET);
	s->closing = true;
	if (s->peer) {
		s->peer->peer = NULL;
		unref(s->peer);
		s->peer = NULL;
		s->refs--;
	}
	loop_post(s->loop, 0, closed, s);
}

/* Not simulated: nobody here knows a way to somebody else, so nobody is sent on. */
static int net_relay(struct stream *s, const char *host, uint16_t port, void (*done)(void *ctx, int status), void *ctx)
{
	(void)s, (void)host, (void)port, (void)done, (void)ctx;
	return -EHOSTUNREACH;
}

static int net_restart(struct stream *s)
{
	(void)s;
	return -EOPNOTSUPP;
}

static bool net_proven_node(const struct stream *s, uint32_t *ret_node, uint8_t ret_key[32])
{
	(void)ret_key; /* the simulated configuration has none */
	*ret_node = s->peer ? of(s->peer->loop)->node_id : 0;
	return s->peer;
}

static const char *net_address(const struct stream *s)
{
	return s->address;
}

static void net_free(struct transport *t)
{
	uv_loop_t *loop = ((struct sim_transport *)t)->loop;
	struct listener **p = &of(loop)->links->listeners;

	while (*p)
		if ((*p)->loop == loop) {
			(*p)->closed = true;
			*p = (*p)->next;
			loop_hold(loop, -1);
		} else {
			p = &(*p)->next;
		}
	free(t);
}

int tcp_transport_new(uv_loop_t *loop, struct tls_identity *tls, struct transport **ret_t)
{
	static const struct transport_ops ops = {
	.name = "sim",
	.listen = net_listen,
	.connect = net_connect,
	.attach = net_attach,
	.relay = net_relay,
	.restart = net_restart,
	.out = net_out,
	.flush = net_flush,
	.backlog = net_backlog,
	.close = net_close,
	.proven_node = net_proven_node,
	.address = net_address,
	.free = net_free,
};
	struct sim_transport *t = malloc(sizeof(*t));
	/* Connections outlast the loop's memory: the other end still has them, and what is on its way. */
	uv_loop_t *stays = malloc(sizeof(*stays));

	(void)tls;
	*stays = *loop;
	*t = (struct sim_transport){ { &ops }, stays };
	*ret_t = &t->base;
	return 0;
}
