/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Computes the table of the clock hook. Pure. */
#ifndef CFS_MIGRATE_CLOCKS_OFFSETS_H
#define CFS_MIGRATE_CLOCKS_OFFSETS_H

#include "migrate/clocks/hook.h"
#include "migrate/clocks/sample.h"

/* One process in a move. */
struct clock_move {
	const struct samples *source; /* sorted; includes the process */
	const struct sample *copy; /* the restored process, followed by its threads */
	size_t nr_threads;
};

/*
 * Fills the table with which the copy's clocks continue where those of the original stopped. OLD
 * is the original's table. Rows behind nr_threads are neither read nor written.
 */
void offsets_advance(const struct clock_move *move, const struct hook_table *old,
		     struct hook_table *ret_table);

#endif
