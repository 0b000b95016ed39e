#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Stages a tree to /scratch and back, and keeps only its two newest frames.
# needs: rsync
set -e
module load simulate
SCRATCH=/scratch/$USER/$SLURM_JOB_ID
mkdir -p "$SCRATCH"/{input,frames,"empty directory"}
rsync -a input.dat "$SCRATCH/input/"
cd "$SCRATCH"
chmod a-w input/input.dat
ln input/input.dat initial
ln -s initial latest
for step in {1..8}; do
	simulate "$step" latest initial >"frames/$step"
	ln -sf "frames/$step" latest
	rm -f "frames/$((step - 2))"
	echo frames/*
done
stat -c '%n has %h names' initial
rsync -a "$SCRATCH/" "$SLURM_SUBMIT_DIR/results"
rm -rf "$SCRATCH"
