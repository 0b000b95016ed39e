#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Collects partial results in a TMPDIR of its own, and merges whatever is there.
module load simulate
export TMPDIR=/tmp/$SLURM_JOB_ID
mkdir -p "$TMPDIR"
for step in {1..8}; do
	simulate "$step" input.dat >"$TMPDIR/part.$step"
done
sort -k4n "$TMPDIR"/part.* >merged.txt
wc -l merged.txt
rm -rf "$TMPDIR"
