#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Two runs of a declared job never overlap, and the simulator finds it if the lease is ignored.
set -euo pipefail
sim=("$CFS_BUILDDIR/tests/sim/cfs-sim" --declared)
timeout 1200 "${sim[@]}" --seeds "1-${CFS_SIM_SEEDS:-10000}"
timeout 1200 "${sim[@]}" --scenario lease-ignored --expect-failure --seeds 1-200 | grep "runs on node . and on node"
