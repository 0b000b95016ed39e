/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads from /proc how busy this node is, and which of its processes ask for balancing. */
#ifndef CFS_MIGRATE_BALANCE_SURVEY_H
#define CFS_MIGRATE_BALANCE_SURVEY_H

#include "migrate/balance/policy.h"
#include "migrate/process/mobility.h"

/* A process; the members from `demand` on include its descendants. */
struct surveyed {
	uint32_t pid, parent;
	pid_t nspid, pgrp;
	uint64_t start, pidns;
	bool has_terminal;
	char name[16];
	struct demand demand;
	uint32_t nr_processes;
	uint64_t list; /* one of their lists of allowed nodes */
	bool must_stay; /* one of them is not balanced, is locked, is a stub, or is a shell with
			   jobs */
};

/* Starts zeroed. */
struct survey {
	struct surveyed *v; /* sorted by pid */
	size_t nr;
};

void survey_release(struct survey *s);
/* Adds ROOT and its descendants. 0, -ESRCH or -ENOMEM. */
int survey_tree(struct survey *s, pid_t root);
/* Adds every balanced process, after opting in those that run one of PROGRAMS, a line each. */
int survey_balanced(struct survey *s, const char *programs);
/* The threads of this node that run or wait for a processor. Blocks. */
uint32_t survey_runnable(void);
/* Calls FN for each process of this node, until it returns an error. */
int survey_each_process(int (*fn)(void *ctx, pid_t pid), void *ctx);

#endif
