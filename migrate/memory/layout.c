/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/layout.h"

#include <errno.h>
#include <stdlib.h>

#include "common/array.h"

/* ---- lists of pieces ---- */

static void append(struct pieces *list, struct piece piece)
{
	struct piece *last = list->nr ? &list->v[list->nr - 1] : NULL;

	if (piece.start >= piece.end)
		return;
	if (last && last->kind == PIECE_EMPTY && piece.kind == PIECE_EMPTY &&
	    last->end == piece.start && last->is_new == piece.is_new) {
		last->end = piece.end;
		return;
	}
	if (ARRAY_ADD(list->v, list->nr, piece))
		list->err = -ENOMEM;
}

static void append_all(struct pieces *list, const struct pieces *from)
{
	list->err = list->err ? list->err : from->err;
	for (size_t i = 0; i < from->nr; i++)
		append(list, from->v[i]);
}

static void replace(struct pieces *list, struct pieces by)
{
	by.err = by.err ? by.err : list->err;
	free(list->v);
	*list = by;
}

/* What PIECE has between START and END, which may be nothing. */
static struct piece part_of(struct piece piece, uint64_t start, uint64_t end)
{
	if (start > piece.start) {
		piece.origin += start - piece.start;
		piece.start = start;
	}
	if (end < piece.end)
		piece.end = end;
	return piece;
}

static struct piece emptied(struct piece piece)
{
	piece.kind = PIECE_EMPTY;
	return piece;
}

static void cut(struct pieces *list, uint64_t start, uint64_t end)
{
	struct pieces rest = { 0 };

	for (size_t i = 0; i < list->nr; i++) {
		append(&rest, part_of(list->v[i], 0, start));
		append(&rest, part_of(list->v[i], end, UINT64_MAX));
	}
	replace(list, rest);
}

/* Appends the parts of PIECE that are in WANTED to TAKEN and the rest to KEPT. */
static void split(struct piece piece, struct ranges *wanted, struct pieces *kept,
		  struct pieces *taken)
{
	struct range whole = { piece.start, piece.end };
	uint64_t at = piece.start;

	for (size_t i = ranges_find(wanted, at); i < wanted->nr; i++) {
		const struct range *r = &wanted->v[i];

		if (r->start >= piece.end)
			break;
		append(kept, part_of(piece, at, r->start));
		append(taken, part_of(piece, r->start, r->end));
		at = r->end;
	}
	append(kept, part_of(piece, at, piece.end));
	if (at != piece.start)
		ranges_subtract(wanted, &(struct ranges){ .v = &whole, .nr = 1 });
}

/* ---- the layout ---- */

void layout_init(struct layout *l, const struct ranges *areas)
{
	*l = (struct layout){ .pieces.err = areas->err };
	for (const struct range *r = areas->v; r != areas->v + areas->nr; r++)
		append(&l->pieces, (struct piece){ r->start, r->end, r->start, PIECE_ORIGINAL });
}

void layout_copy(struct layout *l, const struct layout *from)
{
	*l = (struct layout){ .needs_confirming = from->needs_confirming };
	append_all(&l->pieces, &from->pieces);
	append_all(&l->doubts, &from->doubts);
}

void layout_release(struct layout *l)
{
	free(l->pieces.v);
	free(l->doubts.v);
	free(l->unmapped.v);
	free(l->discarded.v);
	*l = (struct layout){ 0 };
}

int layout_error(const struct layout *l)
{
	return l->pieces.err ?: l->doubts.err ?: l->unmapped.err ?: l->discarded.err;
}

/* A report cannot be about an earlier area if it begins inside the piece: that had no room then. */
static bool is_doubtful(const struct piece *piece, uint64_t report_start)
{
	return piece->is_new && piece->kind == PIECE_ORIGINAL && piece->start >= report_start;
}

static void drop_covered_doubts(struct layout *l)
{
	for (size_t i = 0; i < l->pieces.nr && l->doubts.nr; i++)
		if (l->pieces.v[i].kind != PIECE_VACATED)
			cut(&l->doubts, l->pieces.v[i].start, l->pieces.v[i].end);
}

/* A report has taken PIECE. It may have been about a piece that overlaps it. */
static void note_rivals(struct layout *l, const struct piece *piece, bool is_move,
			struct pieces *kept)
{
	if (piece->kind == PIECE_VACATED)
		return;
	l->is_ambiguous |= piece->has_lost_to_move || (piece->has_lost_to_unmap && is_move);
	for (struct piece *p = kept->v; p != kept->v + kept->nr; p++) {
		if (p->kind == PIECE_VACATED || p->start >= piece->end || piece->start >= p->end ||
		    (p->kind == PIECE_EMPTY && piece->kind == PIECE_EMPTY))
			continue;
		p->has_lost_to_move |= is_move;
		p->has_lost_to_unmap |= !is_move;
	}
}

static void note_freed(struct layout *l, struct pieces *list, struct piece piece)
{
	if (piece.kind != PIECE_ORIGINAL)
		return;
	append(list, piece);
	l->needs_confirming = true;
}

/* Takes the oldest piece at each address out. A move takes none that is vacated, but leaves one. */
static void take(struct layout *l, uint64_t start, uint64_t end, bool is_move, struct pieces *taken)
{
	struct ranges wanted = { 0 };
	struct pieces kept = { 0 };

	ranges_add(&wanted, start, end);
	if (is_move)
		append(&kept, (struct piece){ start, end, 0, PIECE_VACATED });
	for (const struct piece *p = l->pieces.v; p != l->pieces.v + l->pieces.nr; p++) {
		size_t first = taken->nr;

		if (is_move && p->kind == PIECE_VACATED)
			append(&kept, *p);
		else
			split(*p, &wanted, &kept, taken);
		for (size_t i = first; i < taken->nr && is_doubtful(p, start); i++)
			append(&l->doubts, taken->v[i]);
	}
	for (size_t i = 0; i < taken->nr; i++)
		note_rivals(l, &taken->v[i], is_move, &kept);
	for (size_t i = 0; i < wanted.nr; i++)
		append(taken, (struct piece){ wanted.v[i].start, wanted.v[i].end, 0, PIECE_EMPTY });
	if (wanted.err || taken->err)
		kept.err = -ENOMEM;
	ranges_release(&wanted);
	replace(&l->pieces, kept);
}

void layout_unmap(struct layout *l, uint64_t start, uint64_t end)
{
	struct pieces taken = { 0 };

	take(l, start, end, false, &taken);
	for (size_t i = 0; i < taken.nr; i++)
		note_freed(l, &l->unmapped, taken.v[i]);
	drop_covered_doubts(l);
	free(taken.v);
}

void layout_move(struct layout *l, uint64_t from, uint64_t to, uint64_t len)
{
	struct pieces taken = { 0 };

	/* Growing or shrinking in place is no move. */
	if (from == to)
		return;
	take(l, from, from + len, true, &taken);
	for (size_t i = 0; i < taken.nr; i++) {
		taken.v[i].start += to - from;
		taken.v[i].end += to - from;
		taken.v[i].is_new = true;
	}
	append_all(&l->pieces, &taken);
	drop_covered_doubts(l);
	l->needs_confirming = true;
	free(taken.v);
}

/* An older piece at these addresses has moved away with its pages, and its report is late. */
void layout_discard(struct layout *l, uint64_t start, uint64_t end)
{
	const struct piece *last = l->pieces.v + l->pieces.nr;
	struct pieces out = { 0 };

	for (const struct piece *p = l->pieces.v; p != last; p++) {
		struct ranges wanted = { 0 };
		uint64_t at = 0;

		if (p->kind == PIECE_ORIGINAL && p->start < end && start < p->end)
			ranges_add(&wanted, start, end);
		for (const struct piece *q = p + 1; q != last && wanted.nr; q++) {
			struct range newer = { q->start, q->end };

			if (q->is_new && q->start < end && start < q->end)
				ranges_subtract(&wanted, &(struct ranges){ .v = &newer, .nr = 1 });
		}
		for (size_t i = 0; i < wanted.nr; at = wanted.v[i++].end) {
			const struct piece part = part_of(*p, wanted.v[i].start, wanted.v[i].end);

			append(&out, part_of(*p, at, wanted.v[i].start));
			append(&out, emptied(part));
			note_freed(l, &l->discarded, part);
		}
		append(&out, part_of(*p, at, UINT64_MAX));
		out.err = out.err ? out.err : wanted.err;
		ranges_release(&wanted);
	}
	replace(&l->pieces, out);
	cut(&l->doubts, start, end);
}

/* Empties the part of LIST that gets the same pages as PIECE. */
static void take_back(struct pieces *list, struct piece piece)
{
	uint64_t len = piece.end - piece.start;
	struct pieces out = { 0 };

	for (const struct piece *p = list->v; p != list->v + list->nr; p++) {
		uint64_t skip = piece.origin > p->origin ? piece.origin - p->origin : 0;
		uint64_t end = p->start + (piece.origin + len - p->origin);

		if (p->kind != PIECE_ORIGINAL || piece.origin + len <= p->origin) {
			append(&out, *p);
			continue;
		}
		append(&out, part_of(*p, 0, p->start + skip));
		append(&out, emptied(part_of(*p, p->start + skip, end)));
		append(&out, part_of(*p, end, UINT64_MAX));
	}
	replace(list, out);
}

void layout_resolve(struct layout *l, bool is_there)
{
	struct piece piece = l->doubts.v[0];

	cut(&l->doubts, piece.start, piece.end);
	if (!is_there)
		return;
	take_back(&l->pieces, piece);
	append(&l->pieces, piece);
}

/* MREMAP_DONTUNMAP leaves an empty area behind, and no unmapping is reported. */
void layout_confirm(struct layout *l)
{
	struct pieces out = { 0 };

	for (size_t i = 0; i < l->pieces.nr; i++) {
		struct piece piece = l->pieces.v[i];

		piece.is_new = piece.has_lost_to_move = piece.has_lost_to_unmap = false;
		if (piece.kind != PIECE_VACATED)
			append(&out, piece);
	}
	replace(&l->pieces, out);
	l->unmapped.nr = l->discarded.nr = 0;
	l->needs_confirming = false;
}

bool layout_origin(const struct layout *l, uint64_t address, uint64_t *ret_origin)
{
	for (size_t i = l->pieces.nr; i-- > 0;) {
		const struct piece *piece = &l->pieces.v[i];

		if (address < piece->start || address >= piece->end)
			continue;
		if (piece->kind == PIECE_ORIGINAL)
			*ret_origin = piece->origin + (address - piece->start);
		return piece->kind == PIECE_ORIGINAL;
	}
	return false;
}
