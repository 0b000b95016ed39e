/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the directories of jobs that resume, and tells whether their jobs still exist. */
#ifndef CFS_MIGRATE_RESUME_LEFTOVERS_H
#define CFS_MIGRATE_RESUME_LEFTOVERS_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

struct leftover {
	const char *path;
	const char *job; /* Slurm's id, or "" */
	enum leftover_state {
		LEFTOVER_RUNNING,
		LEFTOVER_WAITING,
		LEFTOVER_ABANDONED,
		LEFTOVER_STOPPED, /* Its user has chosen the directory, and may continue from it. */
		LEFTOVER_UNKNOWN, /* squeue does not tell, or it is of another Slurm cluster */
	} state;
	uint64_t bytes;
	time_t saved; /* 0: it has no checkpoint */
	bool is_named; /* It is the top of the search. */
};

/* Calls FN for those in and below TOP that the user may read. FN may remove it. 0 or -errno. */
int leftovers_find(char *top, void (*fn)(void *ctx, const struct leftover *l), void *ctx);
/* -EBUSY: a run uses it. Other files in it stay. */
int leftover_remove(const char *path);

#endif
