/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The lease of a cluster address alone (cluster/lease/director.h): messages are lost and late,
 * leaders change and stand still, daemons restart and nodes are drained. Checks that two nodes
 * never hold the lease at once, and that one holds it when the faults have ended.
 */
#ifndef CFS_TESTS_SIM_DIRECTOR_SIM_H
#define CFS_TESTS_SIM_DIRECTOR_SIM_H

#include "tests/sim/sim.h"

bool director_sim_run(const struct sim_conf *conf, struct sim_result *ret_result);

#endif
