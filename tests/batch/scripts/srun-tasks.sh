#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Two tasks prepare and evaluate a long serial part.
#SBATCH --nodes=1 --ntasks=2
set -e -o pipefail
module load simulate
srun sh -c 'sed -n "$((SLURM_PROCID + 1))~2p" input.dat >domain.$SLURM_PROCID'
for step in {1..8}; do
	srun --nodes=1 --ntasks=1 --exact simulate "$step" domain.* >>"energies.$((step % 2))"
done
srun --label sh -c 'cat energies.$SLURM_PROCID' | sort
