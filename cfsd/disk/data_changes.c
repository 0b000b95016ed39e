/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disk/data_changes.h"

#include <errno.h>
#include <sys/param.h>

#include "common/cleanup.h"
#include "common/hash.h"

enum { PIECE = 64 << 10, PIECES = 64, RANGE_MAX = 1 << 30 };

/* PIECES pieces of a file or, with the index DATA_TO_END, all from an offset on. */
struct data_change {
	struct part_id {
		uint64_t ino, index;
	} id;
	uint64_t pieces, from;
	UT_hash_handle hh;
};

void data_changes_reset(struct data_changes *c, bool records)
{
	LOCK_SCOPE(&c->lock);

	HASH_FREE_ALL(c->parts);
	c->bytes = 0;
	c->is_recording = records;
	c->is_incomplete = false;
}

static struct data_change *mark(struct data_changes *c, struct part_id id, unsigned piece)
{
	struct data_change *part;

	HASH_FIND(hh, c->parts, &id, sizeof(id), part);
	if (!part) {
		part = malloc(sizeof(*part));
		c->is_incomplete |= !part;
		if (!part)
			return NULL;
		*part = (struct data_change){ .id = id, .from = DATA_TO_END };
		HASH_ADD(hh, c->parts, id, sizeof(id), part);
	}
	c->bytes += part->pieces >> piece & 1 ? 0 : PIECE;
	part->pieces |= UINT64_C(1) << piece;
	return part;
}

void data_changes_note(struct data_changes *c, uint64_t ino, uint64_t from, uint64_t to)
{
	if (!c)
		return;
	LOCK_SCOPE(&c->lock);

	if (!c->is_recording)
		return;
	if (to - from > RANGE_MAX) {
		struct data_change *tail = mark(c, (struct part_id){ ino, DATA_TO_END }, 0);

		if (tail)
			tail->from = MIN(tail->from, from);
		return;
	}
	for (uint64_t piece = from / PIECE; piece * PIECE < to; piece++)
		mark(c, (struct part_id){ ino, piece / PIECES }, piece % PIECES);
}

uint64_t data_changes_bytes(struct data_changes *c)
{
	LOCK_SCOPE(&c->lock);

	return c->bytes;
}

static int visit(const struct data_change *part,
		 int (*fn)(void *ctx, uint64_t ino, uint64_t from, uint64_t to), void *ctx)
{
	const uint64_t base = part->id.index * PIECES;
	int r = 0;

	if (part->id.index == DATA_TO_END)
		return fn(ctx, part->id.ino, part->from, DATA_TO_END);
	for (unsigned first = 0, end; !r && first < PIECES; first = end + 1) {
		for (end = first; end < PIECES && part->pieces >> end & 1;)
			end++;
		if (end > first)
			r = fn(ctx, part->id.ino, (base + first) * PIECE, (base + end) * PIECE);
	}
	return r;
}

int data_changes_take(struct data_changes *c,
		      int (*fn)(void *ctx, uint64_t ino, uint64_t from, uint64_t to), void *ctx)
{
	struct data_change *parts;
	int r;

	pthread_mutex_lock(&c->lock);
	parts = TAKE_PTR(c->parts);
	c->bytes = 0;
	r = c->is_incomplete ? -ENOMEM : 0;
	pthread_mutex_unlock(&c->lock);
	for (const struct data_change *part = parts; part && !r; part = part->hh.next)
		r = visit(part, fn, ctx);
	HASH_FREE_ALL(parts);
	return r;
}
