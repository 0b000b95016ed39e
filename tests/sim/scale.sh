#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Large clusters keep the promises of docs/scaling.md: nothing may be found.
set -eu
sim() { timeout 1200 "$CFS_BUILDDIR/tests/sim/scale/cfs-scale-sim" "$@" >/dev/null; }
seeds=${CFS_SIM_SEEDS:-2000}

for ((seed = 1; seed <= 1 + seeds / 40; seed++)); do sim 50 "$seed"; done
for ((seed = 1; seed <= 1 + seeds / 400; seed++)); do sim 500 "$seed"; done
((seeds < 2000)) || sim 5000
