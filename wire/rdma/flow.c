/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/rdma/flow.h"

#include <assert.h>
#include <errno.h>
#include <sys/param.h>

#include "common/bytes.h"

static uint8_t *buffer_at(const struct rdma_flow *f, unsigned buffer)
{
	return f->memory + buffer * f->buffer_size;
}

static struct wire_blob bytes_of(const struct rdma_flow *f, const struct rdma_message *m)
{
	return (struct wire_blob){ buffer_at(f, m->buffer) + RDMA_HEADER_SIZE, m->len };
}

int rdma_flow_init(struct rdma_flow *f, const struct rdma_verbs *verbs, void *ctx, uint8_t *memory,
		   size_t buffer_size)
{
	int r = 0;

	assert(buffer_size > RDMA_HEADER_SIZE);
	*f = (struct rdma_flow){ .verbs = verbs, .ctx = ctx, .buffer_size = buffer_size };
	f->memory = memory;
	for (unsigned buffer = RDMA_DEPTH; !r && buffer < RDMA_BUFFERS; buffer++)
		r = verbs->post_receive(ctx, buffer);
	return r;
}

bool rdma_flow_is_active(const struct rdma_flow *f)
{
	return f->has_received && f->has_completed;
}

/* ---- sending ---- */

/* Every message returns the credits that are owed. */
static int post(struct rdma_flow *f, const struct rdma_message *m)
{
	uint8_t *header = buffer_at(f, m->buffer);
	int r;

	put_le64(header, m->offset);
	put_le32(header + 8, (uint32_t)f->nr_consumed);
	put_le32(header + 12, (uint32_t)f->nr_controls_received);
	r = f->verbs->post_send(f->ctx, m->buffer, RDMA_HEADER_SIZE + m->len);
	if (r < 0)
		return r;
	f->nr_owed = 0;
	f->owed_bytes = 0;
	f->is_posted[m->buffer] = true;
	f->nr_posted++;
	return 0;
}

/* A credit can overtake the completion, so the device may still own a credited buffer. */
static bool can_send_data(const struct rdma_flow *f)
{
	return f->nr_sent - f->nr_credited < RDMA_WINDOW && !f->is_posted[f->nr_sent % RDMA_WINDOW];
}

ssize_t rdma_flow_send(struct rdma_flow *f, uint64_t offset, const uint8_t *p, size_t len)
{
	size_t done = 0;

	assert(rdma_flow_is_active(f));
	while (done < len && can_send_data(f)) {
		unsigned buffer = (unsigned)(f->nr_sent % RDMA_WINDOW);
		size_t n = MIN(len - done, f->buffer_size - RDMA_HEADER_SIZE);
		int r;

		f->sent[buffer] = (struct rdma_message){ offset + done, (uint32_t)n, buffer };
		memcpy(buffer_at(f, buffer) + RDMA_HEADER_SIZE, p + done, n);
		r = post(f, &f->sent[buffer]);
		/* The caller must learn what was posted. It tries the rest at its completion. */
		if (r < 0)
			return done ? (ssize_t)done : r;
		f->nr_sent++;
		done += n;
	}
	return (ssize_t)done;
}

/*
 * Waiting for the limit of control messages cannot block the peer: it used up its last credit in a
 * data message, and that confirmed the control message which brought the credit.
 */
int rdma_flow_return_credits(struct rdma_flow *f)
{
	unsigned buffer = RDMA_WINDOW + (unsigned)(f->nr_controls_sent % RDMA_CONTROLS);
	bool is_due = f->owes_probe || f->nr_owed >= RDMA_WINDOW / 2 ||
		      f->owed_bytes >= f->buffer_size - RDMA_HEADER_SIZE;

	if (!is_due || f->nr_controls_sent - f->nr_controls_confirmed == RDMA_CONTROLS ||
	    f->is_posted[buffer])
		return 0;
	f->owes_probe = false;
	f->nr_controls_sent++;
	return post(f, &(struct rdma_message){ .buffer = buffer });
}

int rdma_flow_probe(struct rdma_flow *f)
{
	f->owes_probe = true;
	return rdma_flow_return_credits(f);
}

bool rdma_flow_uncredited(const struct rdma_flow *f, unsigned n, struct wire_blob *ret_bytes)
{
	if (n >= f->nr_sent - f->nr_credited)
		return false;
	*ret_bytes = bytes_of(f, &f->sent[(f->nr_credited + n) % RDMA_WINDOW]);
	return true;
}

/* ---- completions ---- */

static int complete_send(struct rdma_flow *f, unsigned buffer)
{
	assert(f->is_posted[buffer]);
	f->is_posted[buffer] = false;
	f->nr_posted--;
	f->has_completed = true;
	f->silent_ticks = f->answered_ticks = 0;
	return 0;
}

/* Advances COUNT, of which the peer has sent the low 32 bits. False: that would pass LIMIT. */
static bool advance(uint64_t *count, uint32_t low_bits, uint64_t limit)
{
	uint32_t step = low_bits - (uint32_t)*count;

	if (step > limit - *count)
		return false;
	*count += step;
	return true;
}

static int complete_receive(struct rdma_flow *f, unsigned buffer, size_t len)
{
	const uint8_t *header = buffer_at(f, buffer);

	if (len < RDMA_HEADER_SIZE || len > f->buffer_size ||
	    !advance(&f->nr_credited, get_le32(header + 8), f->nr_sent) ||
	    !advance(&f->nr_controls_confirmed, get_le32(header + 12), f->nr_controls_sent))
		return -EPROTO;
	f->has_received = true;
	f->owes_probe = !f->nr_controls_sent;
	if (len == RDMA_HEADER_SIZE) {
		f->nr_controls_received++;
		return f->verbs->post_receive(f->ctx, buffer);
	}
	if (f->nr_received - f->nr_consumed == RDMA_WINDOW)
		return -EPROTO;
	f->held[f->nr_received++ % RDMA_WINDOW] =
		(struct rdma_message){ get_le64(header), (uint32_t)len - RDMA_HEADER_SIZE, buffer };
	return 0;
}

int rdma_flow_complete(struct rdma_flow *f, unsigned buffer, size_t len)
{
	assert(buffer < RDMA_BUFFERS);
	f->lifeless_ticks = 0;
	return buffer < RDMA_DEPTH ? complete_send(f, buffer) : complete_receive(f, buffer, len);
}

bool rdma_flow_peek(const struct rdma_flow *f, uint64_t *ret_offset, struct wire_blob *ret_bytes)
{
	const struct rdma_message *m = &f->held[f->nr_consumed % RDMA_WINDOW];

	if (f->nr_consumed == f->nr_received)
		return false;
	*ret_offset = m->offset;
	*ret_bytes = bytes_of(f, m);
	return true;
}

int rdma_flow_consume(struct rdma_flow *f)
{
	const struct rdma_message *m = &f->held[f->nr_consumed % RDMA_WINDOW];

	assert(f->nr_consumed < f->nr_received);
	f->nr_consumed++;
	f->nr_owed++;
	f->owed_bytes += m->len;
	return f->verbs->post_receive(f->ctx, m->buffer);
}

/* ---- time ---- */

bool rdma_flow_needs_ticks(const struct rdma_flow *f)
{
	return f->nr_posted || !rdma_flow_is_active(f);
}

/*
 * Only a machine that answers on the socket shows that the fabric is at fault. TCP would not help
 * with one that is dead or paused. Ticks do not pile up while this process is stopped.
 */
enum rdma_verdict rdma_flow_tick(struct rdma_flow *f, bool socket_is_acknowledged)
{
	if (!rdma_flow_is_active(f))
		return ++f->probe_ticks < RDMA_PROBE_TICKS ? RDMA_GO_ON : RDMA_GIVE_UP;
	if (!f->nr_posted)
		return RDMA_GO_ON;
	f->lifeless_ticks++;
	if (++f->silent_ticks < RDMA_CHECK_TICKS)
		return RDMA_GO_ON;
	if (f->silent_ticks == RDMA_CHECK_TICKS)
		return RDMA_CHECK_SOCKET;
	f->answered_ticks += socket_is_acknowledged;
	return f->answered_ticks < RDMA_FAIL_TICKS ? RDMA_GO_ON : RDMA_GIVE_UP;
}

uint32_t rdma_flow_silence_ms(const struct rdma_flow *f)
{
	return f->answered_ticks ? 0 : f->lifeless_ticks * RDMA_TICK_MS;
}
