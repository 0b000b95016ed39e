/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether and where a process may move: the settings behind its files balance, lock and mignodes.
 *
 * They are stored in the soft limit RLIMIT_LOCKS, which Linux has ignored since 2.4.25. So fork,
 * exec, cfs run, moves and checkpoints pass them on, and no daemon has to follow forks.
 */
#ifndef CFS_MIGRATE_PROCESS_MOBILITY_H
#define CFS_MIGRATE_PROCESS_MOBILITY_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define MOBILITY_LIST_MASK ((UINT64_C(1) << 48) - 1)

enum mobility_balance {
	MOBILITY_UNSET, /* the cluster's list of programs decides */
	MOBILITY_BALANCED,
	MOBILITY_UNBALANCED,
};

/* All zero for a process without settings. */
struct mobility {
	enum mobility_balance balance;
	bool is_locked;
	uint64_t list; /* the id of its allowed nodes (migrate/balance/mignodes.h); 0: all */
};

uint64_t mobility_encode(struct mobility m);
struct mobility mobility_decode(uint64_t limit);

/* A process that has ended has no settings. */
struct mobility mobility_of(pid_t pid);
/* 0, -ESRCH, -EPERM, or -ERANGE if the process has a hard limit on file locks. */
int mobility_set(pid_t pid, struct mobility m);
/* The cause and the remedy for an error of mobility_set(). */
const char *mobility_explain(int error);

#endif
