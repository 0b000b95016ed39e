/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One seed: what is asked for, and what comes of it. */
#ifndef CFS_TESTS_SIM_SIM_H
#define CFS_TESTS_SIM_SIM_H

#include "tests/sim/world.h"

#define SIM_NODES 3
#define SIM_MACHINES_MAX 3
#define SIM_CLIENT(i) (SIM_NODES + 1 + (i)) /* process number of mount i; nodes are 1.. */
#define SIM_FS 1u

struct sim_conf {
	uint64_t seed;
	const char *scenario; /* NULL: the seed chooses */
	uint32_t guards_off;  /* RAFT_GUARD(n) | ... */
	FILE *trace;
	uint64_t storm_us, calm_us; /* how long faults strike, how long the cluster then has to come together */
};

/* What was done with objects. main.c has the words. */
enum object_count {
	COUNT_UPLOADS,
	COUNT_DIRECT_READS,
	COUNT_MOVES,
	COUNT_FETCHES,
	COUNT_INLINE_ROWS,
	COUNT_WRITE_BACKS,
	COUNT_CUTS,
	COUNT_DELETIONS,
	COUNT_SWEPT,
	COUNT_TIER_PUTS,
	COUNT_TIER_GETS,
	COUNT_REPACKS,
	COUNT_PACKS, /* the first of those that only `storage+` has */
	COUNT_PACKED_HEADS,
	COUNT_CODED,
	COUNT_DECODES,
	COUNT_REBUILT,
	COUNT_DISK_MOVES,
	COUNT_TWIN_READS,
	NR_OBJECT_COUNTS
};

/* Of calls that changed something: all, those that a mount carried out by itself, and those of them that were cut off. */
struct sim_changes {
	uint64_t all, local, lost;
	uint64_t placed, in_conflict; /* of the last, those that their mounts stored afterwards */
	uint64_t catch_ups, salvages; /* resyncs that fetched only changes; those of them after a power loss */
	uint64_t objects[NR_OBJECT_COUNTS];
};

struct sim_result {
	uint64_t virtual_us, nr_calls;
	struct sim_changes changes;
	char why[440]; /* it failed */
};

struct sim {
	struct sim_conf conf;
	struct world world;
	struct sim_changes changes;
	bool failed;
	char why[320];
};

/* Something is not as it must be: the run ends soon, and the first reason counts. */
void sim_fail(struct sim *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
