#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A sweep: each task takes its line of the input.
#SBATCH --array=1-3
#SBATCH --output=sweep-%A_%a.out
set -e
module load simulate
work=/scratch/$USER/${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID
mkdir -p "$work" results
sed -n "${SLURM_ARRAY_TASK_ID}p" input.dat >"$work/parameters"
for step in {1..8}; do
	simulate "$step" "$work/parameters" | tee -a "$work/log"
done
mv "$work" "results/case$SLURM_ARRAY_TASK_ID"
