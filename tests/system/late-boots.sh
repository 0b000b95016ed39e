#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# With systemd as PID 1: a node returns by itself from a boot in which its disk, its address or its
# peers come late, its clock is wrong or its address new. Meanwhile cfs status says what it waits for.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/late-boots.sh"
. "$CFS_SRCDIR/tests/lib/roots-test.sh"

roots up 3
roots_install_build node1 node2 node3
form_cluster
boot_late
