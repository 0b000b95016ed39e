/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/tcp/resend.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

enum { STALL_ROUND_TRIPS = 3 };

void resend_init(struct resend *r, uint64_t offset)
{
	*r = (struct resend){ .acked = offset, .written = offset };
}

void resend_release(struct resend *r)
{
	wire_writer_release(&r->kept);
	r->head = 0;
}

void resend_trim(struct resend *r)
{
	if (r->head == r->kept.len)
		resend_release(r);
}

int resend_append(struct resend *r, const uint8_t *p, size_t len)
{
	size_t left = r->kept.len - r->head;

	/* Moves at most a third of the bytes that pass. */
	if (r->head > 3 * left) {
		memmove(r->kept.buf, r->kept.buf + r->head, left);
		r->kept.len = left;
		r->head = 0;
	}
	return wire_put_bytes(&r->kept, p, len) < 0 ? -ENOMEM : 0;
}

size_t resend_unacked(const struct resend *r)
{
	return (size_t)(r->written - r->acked);
}

struct wire_blob resend_unwritten(const struct resend *r)
{
	size_t from = r->head + resend_unacked(r);

	if (from == r->kept.len)
		return (struct wire_blob){ 0 };
	return (struct wire_blob){ r->kept.buf + from, (uint32_t)(r->kept.len - from) };
}

void resend_wrote(struct resend *r, size_t len, uint64_t now_ms)
{
	if (!r->owed_since_ms)
		r->owed_since_ms = r->tried_since_ms = now_ms;
	r->written += len;
}

bool resend_look(struct resend *r, const struct resend_sample *sample, uint64_t now_ms)
{
	/* The socket may also hold bytes from before the first that is kept. */
	size_t nr_acked = resend_unacked(r) - MIN(sample->queued, resend_unacked(r));

	r->head += nr_acked;
	r->acked += nr_acked;
	if (nr_acked || !sample->is_owed)
		r->owed_since_ms = r->tried_since_ms = resend_unacked(r) ? now_ms : 0;
	return r->owed_since_ms &&
	       now_ms - r->tried_since_ms >=
		       RESEND_STALL_MS + (uint64_t)STALL_ROUND_TRIPS * sample->round_trip_ms;
}

uint32_t resend_silence_ms(const struct resend *r, uint64_t now_ms)
{
	return r->owed_since_ms ? (uint32_t)(now_ms - r->owed_since_ms) : 0;
}

uint64_t resend_rewind(struct resend *r, uint64_t now_ms)
{
	r->tried_since_ms = now_ms;
	r->written = r->acked;
	return r->acked;
}
