#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The simulated cluster with objects: nothing may be found, and every path of the data must be taken.
set -eu
sim=$CFS_BUILDDIR/tests/sim/cfs-sim
seeds=${CFS_SIM_SEEDS:-2000}
{ counts=$(timeout 1200 "$sim" --seeds "1-$((15 + seeds / 20))" --scenario object-ambush 2>&1 >&3); } 3>&1
echo "$counts"
if ! grep '^objects:' <<<"$counts" | grep -qv ' 0 '; then
	echo "some path of the objects was never taken"
	exit 1
fi
timeout 1200 "$sim" --seeds "1-$((1 + seeds / 20))" --scenario snapshots+object-ambush
timeout 1200 "$sim" --seeds "1-$((1 + seeds / 40))" --scenario objects+upgrade
timeout 1200 "$sim" --seeds "1-$((1 + seeds / 8))" --scenario objects+crossed
# The last replica cannot sync the blocks that it saves for a snapshot, and they stay pending.
timeout 1200 "$sim" --seeds "1-$((10 + seeds / 50))" --scenario objects+snapshots+failing-disks/contents
timeout 1200 "$sim" --seed 879829390
# Logs that lose their ends take rows back, after the backing files have given up the bytes.
timeout 1200 "$sim" --seeds "1-$((1 + seeds / 16))" --scenario objects+crossed/log,bad-sector,log,bad-sector
# A restored replica of an idle data volume lacks only the note of what is committed.
timeout 1200 "$sim" --seed 62 --scenario objects+crossed/log,bad-sector,log,bad-sector
timeout 1200 "$sim" --seed 151479570
# Two replicas of an idle data volume break while the third node is dead. It returns empty.
timeout 1200 "$sim" --seed 151487647
# A restored replica lacks a deletion that is too recent for a note, and the status reports that.
timeout 1200 "$sim" --seed 22 --scenario objects+restores-power/contents
# A repack asks for an object whose last row has gone meanwhile.
timeout 1200 "$sim" --seed 90 --scenario snapshots+object-ambush
