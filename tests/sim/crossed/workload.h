/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The one program that changes files in the scenario `crossed`. It notes everything in the tally.
 */
#ifndef CFS_TESTS_SIM_CROSSED_WORKLOAD_H
#define CFS_TESTS_SIM_CROSSED_WORKLOAD_H

#include "tests/sim/crossed/tally.h"

enum { PROBE_RUNS = 1 };

struct workload {
	struct tally *tally;
	struct kernel *k;
	unsigned nr_allowed, nr_done; /* actions; it rests while they are equal */
	bool wants_syncfs; /* as its next action */
	int probe; /* 0, -errno, or PROBE_RUNS */
};

/* M is mounted. The program takes errors as unknown outcomes, and goes on. */
void workload_start(struct workload *wl, struct machine *m);

/* Makes and syncs one more file, which the tally does not know. The result goes to `probe`. */
void workload_probe(struct workload *wl, struct machine *m);

/* A descriptor of one of the tally's directories, or -errno. */
int workload_open_dir(struct kernel *k, unsigned dir);
const char *workload_dir_name(unsigned dir);
/* The name of a slot within its directory. */
const char *workload_name(unsigned slot);

#endif
