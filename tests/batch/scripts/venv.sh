#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Makes a Python environment on the local disk, and trains with a pool of workers.
#SBATCH --cpus-per-task=2
set -e
module load simulate
local_disk=$(mktemp -d -p /scratch)
python3 -m venv --without-pip "$local_disk/env"
source "$local_disk/env/bin/activate"
echo 'def best(losses): return min(losses)' >"$(python -c 'import site; print(site.getsitepackages()[0])')/report.py"
python - <<'END'
import multiprocessing, os, random, subprocess

def train(epoch):
    return int(subprocess.check_output(["simulate", str(epoch), "input.dat"]).split()[-1])

random.seed(1)
losses = []
with multiprocessing.get_context("fork").Pool(int(os.environ["SLURM_CPUS_PER_TASK"])) as pool, open("losses.csv", "w") as log:
    for epoch in range(1, 9):
        losses.append(pool.apply(train, [epoch]) * random.random())
        print(epoch, losses[-1], sep=",", file=log, flush=epoch % 3 == 0)
import report
print(report.best(losses))
END
python -c 'import report'
deactivate
rm -r "$local_disk"
