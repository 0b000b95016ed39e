/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The shutdown core alone (cfsd/core/shutdown.h): some or all machines power off at random times,
 * while messages are lost and nodes die. Checks that each node stops within its bound, and that no
 * node takes the quorum or the last replica from a mount that is in use before that bound.
 */
#ifndef CFS_TESTS_SIM_SHUTDOWN_SIM_H
#define CFS_TESTS_SIM_SHUTDOWN_SIM_H

#include "tests/sim/sim.h"

bool shutdown_sim_run(const struct sim_conf *conf, struct sim_result *ret_result);

#endif
