#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Works through a list of commands, two at a time, while a monitor runs in the background.
#SBATCH --cpus-per-task=2
set -e
module load simulate
while sleep 5; do cat /proc/loadavg; done >"/tmp/load.$$" 2>&1 &
monitor=$!
mkdir results
for step in {1..8}; do echo "simulate $step input.dat >results/$step"; done >tasks.txt
timeout 12h xargs -a tasks.txt -d '\n' -n 1 -P "$SLURM_CPUS_PER_TASK" sh -c
kill $monitor
wait $monitor || echo "the monitor has ended with status $?"
rm "/tmp/load.$$"
cat results/*
