#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Two nodes never hold the lease of a cluster address at once: nothing may be found.
set -eu
timeout 1200 "$CFS_BUILDDIR/tests/sim/cfs-sim" --director --seeds "1-${CFS_SIM_SEEDS:-2000}"
