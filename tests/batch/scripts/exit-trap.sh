#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Works in a temporary directory. Traps copy the results back, also after an error.
# status: 3
set -euo pipefail
module load simulate
work=$(mktemp -d)
copy_back()
{
	echo "copying back after status $?"
	cp -a "$work" "$SLURM_SUBMIT_DIR/results"
	rm -rf "$work"
}
trap copy_back EXIT
trap 'echo terminated >>"$SLURM_SUBMIT_DIR/signals"; exit 1' TERM INT HUP
cp input.dat "$work"
cd "$work"
for step in {1..8}; do
	simulate "$step" input.dat >>energies &
	wait $!
done
grep -q converged energies || exit 3
