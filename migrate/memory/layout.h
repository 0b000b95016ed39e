/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Where the memory that a process had at the source lies now. The process may move, unmap and
 * discard it while it is being filled, and userfaultfd reports each such change. Pure.
 *
 * The kernel reports a change after it has made it, so another thread can move an area into a hole
 * before the hole's own report arrives. Pieces may therefore overlap for a moment: a late report
 * applies to the oldest piece at an address, and the newest piece is the one that is there.
 *
 * The kernel does not report that an area grows. A late report about the grown part finds no older
 * piece, and takes the one that has just arrived. So such a piece is kept as a doubt, until the
 * caller has looked whether it is still there.
 *
 * Two orders of reports cannot be told from harmless ones, so the caller gives up. If two
 * reports take two overlapping pieces, each may be about the other's. And memory that is reported
 * as freed before a fork may have been freed after it.
 */
#ifndef CFS_MIGRATE_LAYOUT_H
#define CFS_MIGRATE_LAYOUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "migrate/memory/ranges.h"

enum piece_kind {
	PIECE_ORIGINAL, /* it gets the pages that were at `origin` */
	PIECE_EMPTY, /* its pages were discarded, or it has grown since the move */
	PIECE_VACATED, /* it has moved away, and the report of the unmapping is still to come */
};

struct piece {
	uint64_t start, end, origin;
	enum piece_kind kind;
	bool is_new; /* it has moved here since layout_confirm() */
	/* Since then a report about its addresses has taken an older piece. */
	bool has_lost_to_move, has_lost_to_unmap;
};

struct pieces {
	struct piece *v;
	size_t nr;
	int err; /* sticky -ENOMEM */
};

/* Starts zeroed. */
struct layout {
	struct pieces pieces; /* the oldest first */
	struct pieces doubts; /* no piece overlaps them, except vacated ones */
	struct pieces unmapped, discarded; /* the original pieces since layout_confirm() */
	bool needs_confirming; /* something has moved or was freed since then */
	bool is_ambiguous; /* two pieces may have been swapped; it stays set */
};

/* Everything in AREAS is where it was. */
void layout_init(struct layout *l, const struct ranges *areas);
void layout_copy(struct layout *l, const struct layout *from);
void layout_release(struct layout *l);
/* -ENOMEM once any change has failed. */
int layout_error(const struct layout *l);

void layout_unmap(struct layout *l, uint64_t start, uint64_t end);
void layout_discard(struct layout *l, uint64_t start, uint64_t end);
void layout_move(struct layout *l, uint64_t from, uint64_t to, uint64_t len);

/* Removes the first doubt. IS_THERE: the report that took it was about an earlier area. */
void layout_resolve(struct layout *l, bool is_there);
/* No report is outstanding, and no doubt is left. */
void layout_confirm(struct layout *l);

/* False: nothing of the source belongs at ADDRESS. */
bool layout_origin(const struct layout *l, uint64_t address, uint64_t *ret_origin);

#endif
