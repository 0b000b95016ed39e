/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the pids in the arguments of a leaving tree. */
#ifndef CFS_MIGRATE_PIDS_SURVEY_H
#define CFS_MIGRATE_PIDS_SURVEY_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct source;

enum {
	TREE_NUMBERS_MAX = 256,
	/* The kernel reuses no lower pid, so such a number is hardly a user's process. */
	USER_PID_MIN = 300,
};

struct pids_survey {
	uint32_t numbers[TREE_NUMBERS_MAX]; /* in the tree's arguments */
	size_t nr_numbers;
	int pty_with_lines; /* of plan_pty_with_lines() */
};

/* Fills the zeroed SURVEY on a worker, and holds the source's stage until DONE has returned. */
void pids_survey_run(struct source *s, struct pids_survey *survey, void (*done)(struct source *s));

#endif
