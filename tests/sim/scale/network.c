/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Timers, and a network of 10 Gbit/s for each node. A dead or cut-off machine is silent, which is
 * the slowest failure to notice.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "common/cleanup.h"
#include "tests/sim/scale/scale.h"

enum {
	BYTES_PER_US = 1250,
	HEADERS_LEN = 110, /* frame, TLS, TCP, IP and Ethernet */
	HANDSHAKE_MESSAGES = 8,
	HANDSHAKE_LEN = 3500,
};

struct timer {
	struct node *node;
	uint64_t boots, arg;
	node_fn fn;
};

static void fire(void *arg)
{
	_cleanup_free_ struct timer *t = arg;

	if (t->node->is_up && t->node->boots == t->boots)
		t->fn(t->node, t->arg);
}

void node_after(struct node *n, uint64_t delay_us, node_fn fn, uint64_t arg)
{
	struct timer *t = malloc(sizeof(*t));

	*t = (struct timer){ n, n->boots, arg, fn };
	world_after(&sim.world, 0, delay_us, fire, t, free);
}

bool network_connects(const struct node *a, const struct node *b)
{
	return a->is_up && b->is_up && a->is_cut_off == b->is_cut_off;
}

static void count(struct node *n, uint64_t messages, uint64_t bytes)
{
	n->traffic.messages += messages;
	n->traffic.bytes += bytes;
}

void network_count_handshake(struct node *a, struct node *b)
{
	count(a, HANDSHAKE_MESSAGES, HANDSHAKE_LEN);
	count(b, HANDSHAKE_MESSAGES, HANDSHAKE_LEN);
}

struct flight {
	struct packet packet;
	struct wire_writer body;
};

static void arrive(void *arg)
{
	_cleanup_free_ struct flight *f = arg;
	const struct packet *p = &f->packet;
	const struct msg_info *info = msg_info(p->type);
	_cleanup_free_ void *msg = calloc(1, MAX(info->req_size, info->rep_size));
	struct wire_reader r = { f->body.buf, f->body.buf + f->body.len };

	require(!(p->is_reply ? info->decode_rep : info->decode_req)(&r, msg), "cannot decode %s",
		info->name);
	if (network_connects(p->from, p->to)) {
		count(p->to, 1, f->body.len + HEADERS_LEN);
		node_receive(p, msg);
	}
	wire_writer_release(&f->body);
}

void network_send(struct packet p, const void *msg)
{
	const struct msg_info *info = msg_info(p.type);
	/* The same for each pair of nodes, so that messages stay in order. */
	uint64_t latency_us = 100 + (p.from->id * 31 + p.to->id * 17) % 900;
	struct flight *f = malloc(sizeof(*f));
	uint64_t *busy_until = &p.from->link_busy_until;

	f->packet = p;
	wire_writer_init(&f->body);
	f->body.level = LEVEL_NEWEST;
	(p.is_reply ? info->encode_rep : info->encode_req)(&f->body, msg);
	count(p.from, 1, f->body.len + HEADERS_LEN);
	*busy_until = MAX(*busy_until, sim.world.now) + 1 + f->body.len / BYTES_PER_US;
	world_after(&sim.world, 0, *busy_until - sim.world.now + latency_us, arrive, f, NULL);
}

void network_reply(const struct packet *to, const void *msg)
{
	network_send((struct packet){ to->to, to->from, to->type, true, to->tag }, msg);
}
