/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A program on a mount: a task with a pid of its own, which makes system calls until the run is over. */
#ifndef CFS_TESTS_SIM_PROGRAMS_PROGRAM_H
#define CFS_TESTS_SIM_PROGRAMS_PROGRAM_H

#include "tests/sim/oracle/oracle.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/syscalls.h"

struct program {
	struct run *run;
	struct machine *m;
	struct kernel *k;
	struct world *w;
	unsigned number;
	void (*main)(struct program *p);
	struct task *resting; /* NULL: it is not */
	uint64_t rests_until;
};

/* Between two calls. */
void program_rest(struct program *p);
/* How many calls it is to make before it rests again, and the moment between two of those. */
unsigned program_burst(struct program *p);
void program_breathe(struct program *p);
/* It is to change nothing now: a change would wait, and it could not look at what its machine has cached. */
bool program_only_looks(const struct program *p);

/* A number below N. */
static inline unsigned program_pick(struct program *p, unsigned n)
{
	return (unsigned)world_between(p->w, 0, n - 1);
}

/* files.c */
void watch_name(struct program *p);
void watch_directory(struct program *p);
void use_files(struct program *p);
void use_homes(struct program *p);
/* quotas.c */
void use_quota(struct program *p);
/* spread.c */
void use_filesystems(struct program *p);
/* locks.c */
void use_locks(struct program *p);
/* mapped.c */
void use_held_files(struct program *p);
void use_growing_files(struct program *p);

#endif
