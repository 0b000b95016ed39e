/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The oracle over the product. Programs tell it their calls and answers. What servers did it reads off their records, and which
 * call a record is for off the messages of the mounts. The product has no hook for it.
 */
#ifndef CFS_TESTS_SIM_ORACLE_ORACLE_H
#define CFS_TESTS_SIM_ORACLE_ORACLE_H

#include "cfsd/store/store.h"
#include "tests/sim/oracle/history.h"

/* Programs have pids from here on. No real process has one of them, so the mount finds nothing in the real /proc. */
enum { PROGRAM_FIRST_PID = 1 << 23, PROGRAMS_MAX = 32 };

/* Whether the cluster may go on with a copy that has lost writes. */
enum losses {
	LOSSES_NONE,	/* a whole copy is always left */
	LOSSES_LEAST,	/* all lose power at once: the longest copy is to be taken */
	LOSSES_UNSYNCED /* anything that was not synced may go */
};

/* What the faults of a seed justify. */
struct excuses {
	enum losses losses;
	bool disks_fail, disks_fill, mounts_stray, is_old; /* as in struct history */
};

/* From here on all that servers and mounts do is noted. */
void oracle_start(struct sim *s, struct excuses excuses);
/* The running program is about to make the call C. Returns the oracle's copy, for the results. */
struct call *oracle_call(struct call c);
/* Its system call has returned RESULT. */
void oracle_answer(struct call *c, int result);
/* The system call of C has told this, too. */
void oracle_also(const struct call *c, struct call told);
/* The running node has found its copy at POS, having lost writes. */
void oracle_survived(struct wire_logpos pos);
/* The running node serves from S, and has settled the blocks that were pending for its snapshots. */
void oracle_check_snapshots(struct store *s);

/* Has a mount changed something that a server at LAST has still to get? */
bool oracle_awaits_ships(struct wire_logpos last);
/* At the end: the last server is at LAST. */
void oracle_check(struct wire_logpos last);
void oracle_check_copy(uint32_t node, struct store *s);

/* How many calls programs have begun, and whether a later one was an fsync that succeeded. */
size_t oracle_nr_calls(void);
bool oracle_has_synced_since(size_t nr_calls);

#endif
