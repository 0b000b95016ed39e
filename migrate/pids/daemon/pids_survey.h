/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads a tree's arguments, scripts and programs, to learn what it does with pids (habits.h). */
#ifndef CFS_MIGRATE_PIDS_DAEMON_HABITS_H
#define CFS_MIGRATE_PIDS_DAEMON_HABITS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "migrate/pids/habits.h"

struct source;

enum {
	TREE_NUMBERS_MAX = 256,
	TREE_WAITERS_MAX = 8,
	/* The kernel reuses no lower pid, so such a number is hardly a user's process. */
	USER_PID_MIN = 300,
};

/* Processes that stay, and may look for the tree's children. Only its root gets a stub. */
struct tree_waiters {
	bool may_miss_children; /* also if the waiter or the child can only start later */
	pid_t pids[TREE_WAITERS_MAX];
	size_t nr; /* may exceed that */
	pid_t sure, child; /* one whose arguments name a child for kill or the like; 0: none */
	size_t nr_sure;
};

struct tree_habits {
	unsigned all; /* HABIT_* */
	pid_t first[HABITS]; /* for pids_habits_who() */
	uint32_t numbers[TREE_NUMBERS_MAX]; /* in the arguments */
	size_t nr_numbers;
	struct tree_waiters waiters;
	int pty_with_lines; /* of plan_pty_with_lines() */
};

/* Fills the zeroed HABITS on a worker, and holds the source's stage until DONE has returned. */
void pids_habits_read(struct source *s, struct tree_habits *habits, void (*done)(struct source *s));
/* The first process that has HABIT, one of HABIT_*; 0: none. */
pid_t pids_habits_who(const struct tree_habits *habits, unsigned habit);

#endif
