#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The simulated cluster with classes, packing and coding: nothing may be found, and each path must be taken.
set -eu
sim=$CFS_BUILDDIR/tests/sim/cfs-sim
seeds=${CFS_SIM_SEEDS:-2000}
taken=
run() # SEEDS SCENARIO
{
	local counts
	{ counts=$(timeout 1200 "$sim" --seeds "1-$1" --scenario "$2" 2>&1 >&3); } 3>&1
	echo "$counts"
	taken+=$(grep '^storage:' <<<"$counts")
}

run $((8 + seeds / 20)) storage+
run $((4 + seeds / 40)) storage+snapshots+object-ambush
run $((4 + seeds / 20)) storage+crossed
run $((4 + seeds / 80)) storage+crossed/old-backup,failover,3
run $((15 + seeds / 50)) storage+comeback
run $((4 + seeds / 100)) storage+restores
run $((4 + seeds / 100)) storage+restores-power
# The power fails right after a restored shard volume has become whole, and another one is restored.
timeout 1200 "$sim" --seed 61978777
# A node is restored while the power loss of the others has left a put and a deletion half done.
timeout 1200 "$sim" --seed 505331977
for path in packs "packed heads" coded decodes "rebuilt shards" "moves between disks" "reads from former volumes"; do
	grep -qE " [1-9][0-9]* $path" <<<"$taken" || { echo "there were no $path"; exit 1; }
done
