/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/layout.h"

#include <errno.h>
#include <stdlib.h>

static void append(struct layout *l, struct piece piece)
{
	struct piece *last = l->nr ? &l->v[l->nr - 1] : NULL;

	if (piece.start >= piece.end)
		return;
	if (last && last->kind == PIECE_EMPTY && piece.kind == PIECE_EMPTY &&
	    last->end == piece.start) {
		last->end = piece.end;
		return;
	}
	if (l->nr == l->cap) {
		size_t cap = l->cap ? 2 * l->cap : 16;
		struct piece *v = reallocarray(l->v, cap, sizeof(*v));

		if (!v) {
			l->err = -ENOMEM;
			return;
		}
		l->v = v;
		l->cap = cap;
	}
	l->v[l->nr++] = piece;
}

static struct piece part_of(struct piece piece, uint64_t start, uint64_t end)
{
	return (struct piece){ start, end, piece.origin + (start - piece.start), piece.kind };
}

static void replace(struct layout *l, struct layout *by)
{
	by->err = by->err ? by->err : l->err;
	layout_release(l);
	*l = *by;
}

void layout_init(struct layout *l, const struct ranges *areas)
{
	*l = (struct layout){ .err = areas->err };
	for (const struct range *r = areas->v; r != areas->v + areas->nr; r++)
		append(l, (struct piece){ r->start, r->end, r->start, PIECE_ORIGINAL });
}

void layout_copy(struct layout *l, const struct layout *from)
{
	*l = (struct layout){ .err = from->err };
	for (size_t i = 0; i < from->nr; i++)
		append(l, from->v[i]);
}

void layout_release(struct layout *l)
{
	free(l->v);
	*l = (struct layout){ 0 };
}

/* Appends the parts of PIECE that are in WANTED to TAKEN and the rest to KEPT. */
static void split(struct piece piece, struct ranges *wanted, struct layout *kept,
		  struct layout *taken)
{
	struct range whole = { piece.start, piece.end };
	uint64_t at = piece.start;

	for (size_t i = ranges_find(wanted, at); i < wanted->nr; i++) {
		const struct range *r = &wanted->v[i];
		uint64_t start = r->start > at ? r->start : at;

		if (start >= piece.end)
			break;
		append(kept, part_of(piece, at, start));
		at = r->end < piece.end ? r->end : piece.end;
		append(taken, part_of(piece, start, at));
	}
	append(kept, part_of(piece, at, piece.end));
	if (at != piece.start)
		ranges_subtract(wanted, &(struct ranges){ .v = &whole, .nr = 1 });
}

/* Takes the oldest piece at each address out. A move takes none that is vacated, but leaves one. */
static void take(struct layout *l, uint64_t start, uint64_t end, bool is_move, struct layout *taken)
{
	struct ranges wanted = { 0 };
	struct layout kept = { 0 };

	ranges_add(&wanted, start, end);
	if (is_move)
		append(&kept, (struct piece){ start, end, 0, PIECE_VACATED });
	for (size_t i = 0; i < l->nr; i++) {
		if (is_move && l->v[i].kind == PIECE_VACATED)
			append(&kept, l->v[i]);
		else
			split(l->v[i], &wanted, &kept, taken);
	}
	if (wanted.err || taken->err)
		kept.err = -ENOMEM;
	ranges_release(&wanted);
	replace(l, &kept);
}

void layout_unmap(struct layout *l, uint64_t start, uint64_t end)
{
	struct layout taken = { 0 };

	take(l, start, end, false, &taken);
	layout_release(&taken);
}

void layout_move(struct layout *l, uint64_t from, uint64_t to, uint64_t len)
{
	struct layout taken = { 0 };

	/* Growing or shrinking in place is no move. */
	if (from == to)
		return;
	take(l, from, from + len, true, &taken);
	for (size_t i = 0; i < taken.nr; i++) {
		taken.v[i].start += to - from;
		taken.v[i].end += to - from;
		append(l, taken.v[i]);
	}
	layout_release(&taken);
}

void layout_discard(struct layout *l, uint64_t start, uint64_t end)
{
	struct layout out = { 0 };

	for (size_t i = 0; i < l->nr; i++) {
		struct piece piece = l->v[i];
		uint64_t from = piece.start > start ? piece.start : start;
		uint64_t to = piece.end < end ? piece.end : end;

		if (piece.kind != PIECE_ORIGINAL || from >= to) {
			append(&out, piece);
			continue;
		}
		append(&out, part_of(piece, piece.start, from));
		append(&out, (struct piece){ from, to, 0, PIECE_EMPTY });
		append(&out, part_of(piece, to, piece.end));
	}
	replace(l, &out);
}

bool layout_origin(const struct layout *l, uint64_t address, uint64_t *ret_origin)
{
	for (size_t i = l->nr; i-- > 0;) {
		const struct piece *piece = &l->v[i];

		if (address < piece->start || address >= piece->end)
			continue;
		if (piece->kind == PIECE_ORIGINAL)
			*ret_origin = piece->origin + (address - piece->start);
		return piece->kind == PIECE_ORIGINAL;
	}
	return false;
}
