#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A seed replays exactly: two runs print the same trace, another seed prints another.
set -eu -o pipefail
sim=$CFS_BUILDDIR/tests/sim/cfs-sim
last=
for seed in 1 2 3 4 5 6 "7 --scenario=object-ambush"; do
	read -ra words <<<"$seed"
	a=$(timeout 1200 "$sim" --seed "${words[@]}" --trace | grep '^\[' | sha256sum)
	b=$(timeout 1200 "$sim" --seed "${words[@]}" --trace | grep '^\[' | sha256sum)
	[ "$a" = "$b" ] || { echo "seed $seed ran differently the second time"; exit 1; }
	[ "$a" != "$last" ] || { echo "seed $seed is the same as the one before"; exit 1; }
	last=$a
done
