#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Balanced processes even out, without storms and without moving back and forth.
set -eu
timeout 1200 "$CFS_BUILDDIR/tests/sim/cfs-sim" --balance --seeds "1-${CFS_SIM_SEEDS:-2000}"
