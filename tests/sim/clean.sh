#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The simulated cluster, all rules kept: nothing may be found.  CFS_SIM_SEEDS=N for more than the usual.
set -eu
sim=$CFS_BUILDDIR/tests/sim/cfs-sim
# Processor time, because ./check runs this at idle priority beside the system tests.
ulimit -t 3600
"$sim" --seeds "1-${CFS_SIM_SEEDS:-2000}"
# Faults, events and numbers of replicas have hundreds of combinations.
"$sim" --seeds "1-$((${CFS_SIM_SEEDS:-2000} / 2))" --scenario crossed
# A miscounted hold shows in few seeds even of these scenarios, and the seeds above have only a handful of them.
"$sim" --seeds 1-60 --scenario moves-split/names
"$sim" --seeds 1-100 --scenario relapse/names
# The only copy in sync is repaired while stale ones are left. The leader must settle on one of them.
"$sim" --seed 2120 --scenario moves-kill/looks
"$sim" --seed 3948 --scenario storm/files
# An open outlasts several mount daemons, and its file is removed meanwhile.
"$sim" --seed 950000133
# The replay of a write waits for a mount whose READ waits for the writer.
"$sim" --seed 912921238
# The mount daemon dies while the answer to a write waits for the kernel to drop its pages.
"$sim" --seed 136011935
# No seed picks these scenarios by itself. Short runs leave them out.
((${CFS_SIM_SEEDS:-2000} < 2000)) || "$sim" --seeds 1-200 --scenario slow-drops/contents
((${CFS_SIM_SEEDS:-2000} < 2000)) || "$sim" --seeds 1-50 --scenario corosync
((${CFS_SIM_SEEDS:-2000} < 2000)) || "$sim" --seeds 1-50 --scenario corosync-storm
((${CFS_SIM_SEEDS:-2000} < 2000)) || "$sim" --seeds 1-200 --scenario late-sizes/contents
