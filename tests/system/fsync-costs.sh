#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Counts how often the daemons of three nodes wake up for a synced write of 4 KiB.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

WRITES=1000 WAKE_UPS_MAX=18

# Without the cluster thread, which has real-time priority: it wakes up by the clock, so it would
# count more on a slow machine.
wake_ups()
{
	local n
	for n in 1 2 3; do
		# shellcheck disable=SC2016
		on node$n sh -c 'for pid in $(pgrep -x cfsd) $(pgrep -x mount.fuse.cfs); do
			for task in /proc/$pid/task/*; do
				[ "$(cut -d " " -f 41 $task/stat)" != 0 ] || grep ^voluntary $task/status
			done
		done'
	done | awk '{ sum += $2 } END { print sum }'
}
write_synced() { on node2 dd if=/dev/zero of=/cluster/d/f bs=4k count="$1" oflag=sync conv=notrunc status=none; }

lab up 3
case $(on node1 stat -f -c %T /var/lib/cfs) in
ext2/ext3 | xfs) ;;
*) skip "needs the lab on ext4 or XFS, where the intent log is written without a thread" ;;
esac
eventually 30 "all replicas are in sync" copies_in_sync node1 3
on node2 mkdir /cluster/d
write_synced $WRITES

before=$(wake_ups)
write_synced $WRITES
each=$((($(wake_ups) - before) / WRITES))
step "$each wake-ups for each synced write"
((each > 0 && each <= WAKE_UPS_MAX)) || fail "expected at most $WAKE_UPS_MAX"
