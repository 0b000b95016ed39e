#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Reads a sample sheet under a lock, streams through a named pipe, and logs with tee.
set -euo pipefail
exec > >(tee -a pipeline.log) 2>&1
logger=$!
module load simulate
exec 9>pipeline.lock
flock -n 9
work=$(mktemp -d)
mkfifo "$work/reads"
sort -S 64K -T "$work" <"$work/reads" | gzip -n >sorted.gz &
sorter=$!
seq 8 | sed 's/.*/&,sample&/' >samples.csv
while IFS=, read -r step sample; do
	sed "s/$/ $sample/" input.dat >&3
	simulate "$step" input.dat
	flock -n pipeline.lock echo "the lock is lost" || true
done <samples.csv 3>"$work/reads"
wait $sorter
zcat sorted.gz | wc -l
rm -r "$work"
exec >&- 2>&-
wait $logger
