#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Pseudo-terminals of which a tree has both ends move with it; those with an end outside do not.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program script
trap lab_cleanup EXIT

lab up 3
scenes=()
for scene in unread stopped full silence output_beside_pipes script outside; do
	# A pipe can move along, and nobody waits for the end of this one when a scene fails.
	on node1 python3 "$CFS_SRCDIR/tests/lib/ptys.py" "$scene" > >(cat) 2>&1 &
	scenes+=($!)
done
for scene in "${scenes[@]}"; do
	wait "$scene"
done
