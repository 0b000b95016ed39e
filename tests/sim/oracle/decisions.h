/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A recovery leaves some blocks undecided (cfsd/replica/undecided.h). If another replica's bytes
 * win, they count as what the recovery had left. So they must be no older than the last sync, and a
 * program that has seen the other bytes makes the run fail.
 */
#ifndef CFS_TESTS_SIM_ORACLE_DECISIONS_H
#define CFS_TESTS_SIM_ORACLE_DECISIONS_H

#include "tests/sim/oracle/history.h"

/* In the state NOW, an undecided block gets these BYTES. IS_NEW: they were not on the disk at the
 * last recovery, so no earlier one has left them. */
void history_decide(struct history *h, const struct state *now, uint64_t ino, uint64_t block,
		    const void *bytes, bool is_new);

#endif
