#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Submits one successor at its start, and itself again at its end.
#SBATCH --output=first.out
set -e
module load simulate
if [[ ${1:-} == second ]]; then
	sort -k4n energies
	exit
fi
sbatch --dependency="afterok:$SLURM_JOB_ID" --output=summary.out --wrap 'wc -l energies >>summary' >/dev/null
for step in {1..8}; do
	simulate "$step" input.dat >>energies
done
sbatch --output=second.out "$0" second >/dev/null
echo "submitted the second part"
