#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Each step is a task of srun.
#SBATCH --ntasks=1 --cpus-per-task=2
set -e
module load simulate
for step in 1 2 3 4; do
	srun simulate "$step" input.dat
done
srun -n 1 --cpus-per-task="$SLURM_CPUS_PER_TASK" simulate 5 input.dat >five.txt
srun --output=six.txt simulate 6 five.txt
srun --ntasks=1 --cpu-bind=none --unbuffered simulate 7 six.txt | tee seven.txt
srun simulate 8 seven.txt
srun sh -c 'echo "task $SLURM_PROCID of $SLURM_NTASKS"; exit 4' 2>/dev/null || echo "status $?"
