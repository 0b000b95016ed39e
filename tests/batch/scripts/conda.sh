#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Activates a conda environment, whose program reads the results as they come.
# needs: conda
set -e -o pipefail
module load simulate
source /cluster/apps/conda.sh
conda activate "$HOME/envs/statistics"
for step in {1..8}; do
	simulate "$step" input.dat
done | datamash -W count 4 mean 4 sstdev 4 >statistics.tsv
command -v datamash
datamash transpose <statistics.tsv
conda deactivate
echo "environment: ${CONDA_PREFIX:-none}"
