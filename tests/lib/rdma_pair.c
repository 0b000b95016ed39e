/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/lib/rdma_pair.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/bytes.h"

static void must(bool ok, const char *what)
{
	if (ok)
		return;
	fprintf(stderr, "rdma_pair: %s\n", what);
	abort();
}

/* ---- the verbs ---- */

static struct fake_entry *push(struct fake_queue *q, unsigned buffer, size_t len)
{
	struct fake_entry *entry = &q->v[(q->first + q->nr) % RDMA_BUFFERS];

	must(q->nr++ < RDMA_BUFFERS, "a queue overflows");
	*entry = (struct fake_entry){ buffer, len };
	return entry;
}

static struct fake_entry pop(struct fake_queue *q)
{
	unsigned first = q->first;

	q->first = (first + 1) % RDMA_BUFFERS;
	q->nr--;
	return q->v[first];
}

static uint8_t *buffer_of(struct fake_end *e, unsigned buffer)
{
	return e->memory + (size_t)buffer * FAKE_BUFFER_SIZE;
}

static int post_send(void *ctx, unsigned buffer, size_t len)
{
	struct fake_end *e = ctx;

	if (e->refuses_posts)
		return -EIO;
	must(e->sends.nr + e->unacknowledged.nr < RDMA_DEPTH, "the send queue overflows");
	must(buffer < RDMA_DEPTH && len <= FAKE_BUFFER_SIZE, "a send exceeds its buffer");
	memcpy(push(&e->sends, buffer, len)->copy, buffer_of(e, buffer), len);
	return 0;
}

static int post_receive(void *ctx, unsigned buffer)
{
	struct fake_end *e = ctx;

	must(e->receives.nr < RDMA_DEPTH, "the receive queue overflows");
	push(&e->receives, buffer, 0);
	memset(buffer_of(e, buffer), 0xee, FAKE_BUFFER_SIZE);
	return 0;
}

bool fake_transfer(struct fake_end *e)
{
	struct fake_end *to = e->peer;
	struct fake_entry send;
	unsigned buffer;

	if (!e->has_flow || !to->has_flow || e->is_cut || !e->sends.nr ||
	    (to->has_hostile_peer && !to->receives.nr))
		return false;
	must(to->receives.nr, "a send finds no receive buffer");
	send = pop(&e->sends);
	buffer = pop(&to->receives).buffer;
	memcpy(buffer_of(to, buffer), send.copy, send.len);
	push(&to->completions, buffer, send.len);
	*push(&e->unacknowledged, 0, 0) = send;
	return true;
}

bool fake_acknowledge(struct fake_end *e)
{
	struct fake_entry send;

	if (!e->has_flow || !e->unacknowledged.nr)
		return false;
	send = pop(&e->unacknowledged);
	must(e->peer->has_hostile_peer ||
		     memcmp(buffer_of(e, send.buffer), send.copy, send.len) == 0,
	     "a buffer changed before its completion");
	push(&e->completions, send.buffer, 0);
	return true;
}

/* ---- the stream, driven as wire/tcp/tcp_rdma.c does it ---- */

static struct wire_blob waiting(const struct fake_end *e)
{
	size_t sent = (size_t)e->switchover.sent;

	return (struct wire_blob){ sent < e->stream.len ? e->stream.buf + sent : NULL,
				   (uint32_t)(e->stream.len - sent) };
}

void fake_fall_back(struct fake_end *e)
{
	if (!e->has_flow)
		return;
	must(rdma_switchover_leave(&e->switchover, &e->flow, RDMA_MARKER_FAILED, waiting(e),
				   &e->socket) == 0,
	     "out of memory");
	e->has_flow = false;
	e->nr_fallbacks++;
}

static int send_waiting(struct fake_end *e)
{
	struct wire_blob bytes = waiting(e);

	if (!bytes.len)
		return 0;
	if (e->has_flow && rdma_flow_is_active(&e->flow))
		return (int)MIN(rdma_switchover_send(&e->switchover, &e->flow, bytes.p, bytes.len),
				0);
	rdma_switchover_wrote(&e->switchover, bytes.len);
	return wire_put_bytes(&e->socket, bytes.p, bytes.len);
}

/* Some bytes of each longer body look like the start of a marker. */
void fake_write(struct fake_end *e, uint16_t len)
{
	size_t at = e->stream.len + 5;
	uint8_t *record = wire_reserve(&e->stream, 5 + (size_t)len);

	must(record, "out of memory");
	record[0] = 23;
	put_be16(record + 1, 0x0303);
	put_be16(record + 3, len);
	for (size_t i = 0; i < len; i++)
		record[5 + i] = i % 7 ? (uint8_t)((at + i) % 251) : 0xcf;
	if (send_waiting(e) < 0)
		fake_fall_back(e);
}

static void deliver(struct fake_end *e, struct wire_blob bytes)
{
	const struct wire_writer *written = &e->peer->stream;

	must(e->has_hostile_peer || !bytes.len ||
		     (e->nr_delivered + bytes.len <= written->len &&
		      memcmp(written->buf + e->nr_delivered, bytes.p, bytes.len) == 0),
	     "other bytes are delivered than were written");
	e->nr_delivered += bytes.len;
}

static void serve(struct fake_end *e, int r)
{
	struct wire_blob bytes;

	while (!r && (r = rdma_switchover_receive(&e->switchover, &e->flow, &bytes)) > 0) {
		deliver(e, bytes);
		r = rdma_flow_consume(&e->flow);
	}
	if (!r)
		r = send_waiting(e);
	if (!r)
		r = rdma_flow_return_credits(&e->flow);
	must(r != -EPROTO || e->has_hostile_peer, "an honest peer is accused");
	if (r < 0)
		fake_fall_back(e);
}

bool fake_poll(struct fake_end *e)
{
	struct fake_entry done;

	if (!e->has_flow || !e->completions.nr)
		return false;
	done = pop(&e->completions);
	serve(e, rdma_flow_complete(&e->flow, done.buffer, done.len));
	return true;
}

bool fake_read(struct fake_end *e, size_t len)
{
	struct fake_end *from = e->peer;
	struct wire_reader in;
	struct wire_blob bytes;

	len = MIN(len, from->socket.len - from->socket_done);
	if (!len)
		return false;
	in.p = from->socket.buf + from->socket_done;
	in.end = in.p + len;
	from->socket_done += len;
	while (in.p < in.end) {
		int marker = rdma_switchover_read(&e->switchover, &in, &bytes);

		must(marker >= 0 || e->has_hostile_peer, "an honest marker is refused");
		deliver(e, bytes);
		if (marker < 0 || marker == RDMA_MARKER_FAILED)
			fake_fall_back(e);
	}
	if (e->has_flow)
		serve(e, 0);
	return true;
}

void fake_tick(struct fake_end *e)
{
	enum rdma_verdict verdict = RDMA_GO_ON;

	if (e->has_flow && rdma_flow_needs_ticks(&e->flow))
		verdict = rdma_flow_tick(&e->flow, e->socket_done == e->socket.len);
	if (verdict == RDMA_CHECK_SOCKET)
		rdma_switchover_check(&e->socket);
	else if (verdict == RDMA_GIVE_UP)
		fake_fall_back(e);
}

/* ---- both ends ---- */

void rdma_pair_init(struct rdma_pair *p)
{
	memset(p, 0, sizeof(*p));
	p->ends[0].peer = &p->ends[1];
	p->ends[1].peer = &p->ends[0];
}

void rdma_pair_release(struct rdma_pair *p)
{
	for (size_t i = 0; i < 2; i++) {
		wire_writer_release(&p->ends[i].stream);
		wire_writer_release(&p->ends[i].socket);
	}
}

/* The real offer and its reply are in the stream, behind all earlier markers. */
void rdma_pair_connect(struct rdma_pair *p)
{
	static const struct rdma_verbs verbs = { post_send, post_receive };

	for (const struct fake_end *e = p->ends; e < p->ends + 2; e++)
		if (e->has_flow || e->socket_done < e->socket.len)
			return;
	for (struct fake_end *e = p->ends; e < p->ends + 2; e++) {
		e->sends.nr = e->unacknowledged.nr = e->receives.nr = e->completions.nr = 0;
		e->is_cut = e->refuses_posts = false;
		e->has_flow = e->switchover.accepts_markers = true;
		must(rdma_flow_init(&e->flow, &verbs, e, e->memory, FAKE_BUFFER_SIZE) == 0,
		     "no flow");
	}
	must(rdma_flow_probe(&p->ends[0].flow) == 0, "no probe");
}

static bool step(struct fake_end *e)
{
	return fake_transfer(e) || fake_acknowledge(e) || fake_poll(e) || fake_read(e, SIZE_MAX);
}

static bool has_arrived(const struct fake_end *e)
{
	return e->peer->nr_delivered == e->stream.len;
}

void rdma_pair_settle(struct rdma_pair *p)
{
	struct fake_end *a = &p->ends[0], *b = &p->ends[1];

	for (unsigned ticks = 0;; ticks++) {
		while (step(a) || step(b))
			continue;
		if (has_arrived(a) && has_arrived(b))
			return;
		must(a->is_cut || b->is_cut, "the stream is stuck, although the fabric works");
		must(ticks <= RDMA_PROBE_TICKS, "the stream is stuck on a fabric that is cut");
		fake_tick(a);
		fake_tick(b);
	}
}
