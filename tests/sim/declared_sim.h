/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Declared jobs alone: the agents (migrate/declared/agent.h), the leader's leases and the commands
 * of the configuration. Messages are lost, late and repeated; nodes are cut off, reboot and restart
 * their daemons with old configurations; leaders change and stand still; runs fail, move and are
 * stopped. Checks that two nodes never have processes of one copy or of jobs that are apart, that
 * no time of a schedule runs twice, and that all copies run when the faults have ended.
 *
 * In the scenario lease-ignored, processes outlive the lease of their node.
 */
#ifndef CFS_TESTS_SIM_DECLARED_SIM_H
#define CFS_TESTS_SIM_DECLARED_SIM_H

#include "tests/sim/sim.h"

bool declared_sim_run(const struct sim_conf *conf, struct sim_result *ret_result);

#endif
