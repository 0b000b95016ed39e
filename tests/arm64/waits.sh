#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# tests/system/dumped-waits.sh on arm64. Arguments select scenes.
# shellcheck source=tests/arm64/functions.sh
. "$(dirname "$0")/functions.sh"

guests up 1 --debian 13 --arch node1=arm64 --slow-clocks "$slowdown"
on node1 env CFS_DUMPS=3 unshare --pid --kill-child --mount-proc \
	python3 -B "$CFS_SRCDIR/tests/lib/dumped_waits.py" /opt/cfs-criu/sbin/criu "$@"
