/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A frame is le32 length of the body, u8 type, le32 channel, and the body. */
#include "migrate/unix/link.h"

#include <errno.h>

#include "common/bytes.h"

enum { FRAME_HEAD = 9, BACKOFF_MAX = 3 };

void link_release(struct link *l)
{
	wire_writer_release(&l->out);
	wire_writer_release(&l->in);
}

static void append(struct wire_writer *w, struct wire_blob bytes)
{
	if (bytes.len)
		wire_put_bytes(w, bytes.p, bytes.len);
}

static struct wire_blob part(const struct wire_writer *w, size_t from, size_t len)
{
	return (struct wire_blob){ len ? w->buf + from : NULL, (uint32_t)len };
}

/* Moves the rest to the front only when that is no more work than the dropped bytes were. */
static void compact(struct wire_writer *w, size_t *head)
{
	if (!*head || *head < w->len - *head)
		return;
	w->len -= *head;
	memmove(w->buf, w->buf + *head, w->len);
	*head = 0;
}

void link_put(struct link *l, uint8_t type, uint32_t channel, struct wire_blob head,
	      struct wire_blob data)
{
	uint32_t len = head.len + data.len;

	wire_put_u32(&l->out, &len);
	wire_put_u8(&l->out, &type);
	wire_put_u32(&l->out, &channel);
	append(&l->out, head);
	append(&l->out, data);
}

bool link_take(struct link *l, struct link_frame *ret_frame)
{
	size_t left = l->in.len - l->in_head, len;
	const uint8_t *p;

	if (left < FRAME_HEAD)
		return false;
	p = l->in.buf + l->in_head;
	len = get_le32(p);
	if (len > left - FRAME_HEAD)
		return false;
	ret_frame->type = p[4];
	ret_frame->channel = get_le32(p + 5);
	ret_frame->body = (struct wire_reader){ p + FRAME_HEAD, p + FRAME_HEAD + len };
	l->in_head += FRAME_HEAD + len;
	return true;
}

int link_error(const struct link *l)
{
	return l->out.err ? l->out.err : l->in.err;
}

uint64_t link_unacked(const struct link *l)
{
	return l->out.len - l->out_head;
}

static size_t sendable(const struct link *l)
{
	uint64_t under_way = l->sent - l->acked, len = link_unacked(l) - under_way;

	if (under_way >= LINK_WINDOW)
		return 0;
	return len < LINK_PACKET_MAX ? len : LINK_PACKET_MAX;
}

uint64_t link_deadline(const struct link *l)
{
	uint64_t at = l->ping_at_ms;

	if (sendable(l) || l->ask_resend || l->received - l->told >= LINK_WINDOW / 4)
		return 0;
	if (l->received != l->told && l->ack_at_ms < at)
		at = l->ack_at_ms;
	return l->sent != l->acked && l->resend_at_ms < at ? l->resend_at_ms : at;
}

bool link_next(struct link *l, uint64_t now_ms, struct link_packet *ret_packet)
{
	if (l->sent != l->acked && now_ms >= l->resend_at_ms) {
		l->sent = l->acked;
		l->resends += l->resends < BACKOFF_MAX;
	}
	if (now_ms < link_deadline(l))
		return false;
	*ret_packet = (struct link_packet){
		.offset = l->sent,
		.ack = l->received,
		.resend = l->ask_resend,
		.data = part(&l->out, l->out_head + (l->sent - l->acked), sendable(l)),
	};
	return true;
}

void link_sent(struct link *l, uint64_t now_ms, const struct link_packet *p)
{
	if (l->sent == l->acked)
		l->resend_at_ms = now_ms + ((uint64_t)LINK_RESEND_MS << l->resends);
	l->sent += p->data.len;
	l->told = p->ack;
	l->ask_resend = false;
	l->ping_at_ms = now_ms + LINK_PING_MS;
}

static void take_ack(struct link *l, uint64_t now_ms, const struct link_packet *p)
{
	if (p->ack > l->acked) {
		l->out_head += p->ack - l->acked;
		l->acked = p->ack;
		l->resends = 0;
		l->resend_at_ms = now_ms + LINK_RESEND_MS;
		compact(&l->out, &l->out_head);
	}
	/* An end that has moved may get an acknowledgement for what its predecessor sent. */
	if (l->sent < l->acked || p->resend)
		l->sent = l->acked;
}

int link_receive(struct link *l, uint64_t now_ms, const struct link_packet *p)
{
	uint64_t known;

	if (p->ack > l->acked + link_unacked(l))
		return -EBADMSG;
	take_ack(l, now_ms, p);
	if (p->offset > l->received) {
		/* All packets behind a lost one show the same gap: one request is enough. */
		l->ask_resend |= !l->has_asked;
		l->has_asked = true;
		return 0;
	}
	known = l->received - p->offset;
	if (p->data.len && known >= p->data.len)
		l->ping_at_ms = now_ms; /* The acknowledgement was lost. */
	if (known >= p->data.len)
		return 0;
	if (l->received == l->told)
		l->ack_at_ms = now_ms + LINK_ACK_MS;
	compact(&l->in, &l->in_head);
	wire_put_bytes(&l->in, (const uint8_t *)p->data.p + known, p->data.len - known);
	l->received += p->data.len - known;
	l->has_asked = false;
	return 0;
}

void link_restart(struct link *l)
{
	l->sent = l->acked;
	l->resends = 0;
	l->ask_resend = true;
}

static void save_bytes(const struct wire_writer *from, size_t head, struct wire_writer *w)
{
	uint64_t len = from->len - head;

	wire_put_u64(w, &len);
	if (len)
		wire_put_bytes(w, from->buf + head, len);
}

static int load_bytes(struct wire_writer *to, struct wire_reader *rd)
{
	uint64_t len;

	if (wire_get_u64(rd, &len) || len > (uint64_t)(rd->end - rd->p))
		return -EBADMSG;
	rd->p += len;
	return wire_put_bytes(to, rd->p - len, len);
}

void link_save(const struct link *l, struct wire_writer *w)
{
	wire_put_u64(w, &l->acked);
	wire_put_u64(w, &l->received);
	save_bytes(&l->out, l->out_head, w);
	save_bytes(&l->in, l->in_head, w);
}

int link_load(struct link *l, struct wire_reader *rd)
{
	int r;

	if (wire_get_u64(rd, &l->acked) || wire_get_u64(rd, &l->received))
		return -EBADMSG;
	l->told = l->received;
	link_restart(l);
	r = load_bytes(&l->out, rd);
	return r ? r : load_bytes(&l->in, rd);
}
