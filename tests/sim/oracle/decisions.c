/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/decisions.h"

#include <inttypes.h>
#include <string.h>

/* NULL: S lacks the inode, or the block's cells are not OLD. */
static uint16_t *cells_of(const struct state *s, uint64_t ino, uint64_t block, const uint16_t *old)
{
	/* A recovery copies every inode, so no earlier state shares the one that changes here. */
	struct model_inode *in = (struct model_inode *)model_find(s->model, ino);
	uint16_t *cells = in ? in->cells + block * PAGE_CELLS : NULL;

	return cells && !memcmp(cells, old, PAGE_CELLS * sizeof(*old)) ? cells : NULL;
}

/* What follows the end of a file at a recovery reads as zeros when the file grows. */
static void check_end(struct history *h, const struct state *now, uint64_t ino, uint64_t block,
		      const void *bytes)
{
	const struct model_inode *left, *in = model_find(now->model, ino);
	uint16_t cells[PAGE_CELLS];

	while (now->parent && !now->recovered)
		now = now->parent;
	left = model_find(now->model, ino);
	cells_parse(bytes, PAGE_CELLS, cells);
	for (unsigned i = 0, at = (unsigned)block * PAGE_CELLS; left && i < PAGE_CELLS; i++, at++)
		if (at >= left->size && cells[i] && cells[i] != in->cells[at])
			sim_fail(h->sim,
				 "cell %u of inode %" PRIu64 " is back after its truncation", at,
				 ino);
}

void history_decide(struct history *h, const struct state *now, uint64_t ino, uint64_t block,
		    const void *bytes, bool is_new)
{
	const struct model_inode *in = model_find(now->model, ino);
	const struct state *recovery = NULL;
	uint16_t old[PAGE_CELLS];

	if (!in)
		return;
	check_end(h, now, ino, block, bytes);
	memcpy(old, in->cells + block * PAGE_CELLS, sizeof(old));
	for (const struct state *s = now; s && cells_of(s, ino, block, old); s = s->parent)
		if (s->recovered && !(is_new && recovery))
			recovery = s;
	for (size_t i = 0; recovery && i < h->nr_states; i++) {
		uint16_t *cells = cells_of(h->states[i], ino, block, old);

		if (cells && state_follows(h->states[i], recovery))
			cells_parse(bytes, PAGE_CELLS, cells);
	}
}
