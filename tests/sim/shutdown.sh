#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Machines power off together: nothing may be found. The seeds are cheap, so it runs ten times
# CFS_SIM_SEEDS.
set -eu
sim=$CFS_BUILDDIR/tests/sim/cfs-sim
timeout 1200 "$sim" --shutdown --seeds "1-$((10 * ${CFS_SIM_SEEDS:-2000}))"
