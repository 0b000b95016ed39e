#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A first job, with modules, limits and separate files for output and errors.
#SBATCH --nodes=1 --ntasks=1
#SBATCH --output=serial-%j.out
#SBATCH --error=serial-%j.err
module purge
module load simulate/2.1
module list
ulimit -n 512
umask 027
cd "$SLURM_SUBMIT_DIR" || exit
mkdir results
for step in {1..8}; do
	echo "starting step $step" >&2
	simulate "$step" input.dat | tee "results/$step.txt"
done
module list
echo "$SLURM_JOB_NAME has ended with $(ulimit -n) descriptors"
