/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The placeholders of one job, and the signals that they have received. For cfs-pids. */
#ifndef CFS_MIGRATE_PIDS_PLACEHOLDERS_H
#define CFS_MIGRATE_PIDS_PLACEHOLDERS_H

#include "migrate/pids/keeper.h"
#include "migrate/pids/placeholder.h"
#include "migrate/pids/proc_mounts.h"

enum { PLACEHOLDERS_SIGNALS_MAX = 1024 };

struct placeholder {
	struct pid_entry entry; /* pid 0: the slot is free */
	uint64_t boot; /* that entry.start_ticks belongs to */
	pid_t process; /* as a pid of the node; 0: there is none now */
	bool is_parent; /* it is the one of job_parent.h */
	bool was_own; /* at any time */
	bool is_covered; /* nothing is left to mount on its directory in the job's /proc */
	uint32_t group; /* of the process at home; 0: not known */
	pid_t leader; /* the placeholder whose group it has joined, as a pid of the node; 0: none */
	uint64_t killed_ms; /* when SIGKILL ended it, until that is judged; else 0 */
	uint64_t start_ms; /* it is not started before */
};

struct placeholders {
	struct pid_table table;
	struct placeholder v[PID_TABLE_MAX];
	struct placeholder_user *users; /* one for each of v, and the canary's */
	/* Nobody knows its pid, so it dies only if somebody kills processes wholesale. */
	pid_t canary;
	uint64_t canary_ms; /* it is not started before */
	struct proc_mounts mounts;
	bool parent_is_dismissed; /* cfs-job kills it */
	int error; /* why a process of the user has no placeholder */
	struct keeper_signal signals[PLACEHOLDERS_SIGNALS_MAX]; /* the oldest first */
	size_t nr_signals;
};

/* ALL is zeroed. 0 or -errno. */
int placeholders_init(struct placeholders *all);
/* PARENT as in keeper.h. */
void placeholders_set_table(struct placeholders *all, const struct pid_table *table, pid_t parent);
/* Takes what waitpid(2) has to say. */
void placeholders_reap(struct placeholders *all);
/* Does what is due. Returns the milliseconds until the next call, or -1. */
int placeholders_tend(struct placeholders *all);
/* True if each has its user. */
bool placeholders_are_ready(const struct placeholders *all);
/* True if all signals so far are in `signals`. */
bool placeholders_are_quiet(const struct placeholders *all);
/* Ends them all. The signals stay. */
void placeholders_end(struct placeholders *all);
void placeholders_drop_first_signal(struct placeholders *all);

#endif
