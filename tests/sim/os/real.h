/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One simulated cluster of the product's own programs: three nodes (all of cluster/, fs/, cfsd/), two or three machines with a
 * mount (all of fuse/), each on a simulated kernel, faults by seed, and programs whose answers are checked.
 */
#ifndef CFS_TESTS_SIM_OS_REAL_H
#define CFS_TESTS_SIM_OS_REAL_H

#include "tests/sim/sim.h"

/* Is it one of scenarios.c? */
bool scenario_exists(const char *wanted);

/* Runs one seed, in a process of its own. True when nothing was wrong. */
bool real_run(const struct sim_conf *conf, struct sim_result *ret_result);

#endif
