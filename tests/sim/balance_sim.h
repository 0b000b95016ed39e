/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The policy of process balancing alone (migrate/balance/policy.h), on up to 48 nodes. Loads are
 * noisy and arrive late, moves take time and fail, and all nodes decide at once. Checks that no
 * node is flooded, that no job returns twice, that the loads even out, and that moves end.
 */
#ifndef CFS_TESTS_SIM_BALANCE_SIM_H
#define CFS_TESTS_SIM_BALANCE_SIM_H

#include "tests/sim/sim.h"

bool balance_sim_run(const struct sim_conf *conf, struct sim_result *ret_result);

#endif
