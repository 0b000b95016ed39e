#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Keeps a database open in /dev/shm.
# needs: sqlite3
set -e -o pipefail
module load simulate
ram=/dev/shm/$USER-$SLURM_JOB_ID
mkdir "$ram"
trap 'rm -r "$ram"' EXIT
cp input.dat "$ram/reference"
{
	echo 'pragma journal_mode = wal; create table results(line);'
	for step in {1..8}; do
		echo "insert into results values('$(simulate "$step" "$ram/reference")');"
	done
} | sqlite3 -bail "$ram/results.db"
sqlite3 "$ram/results.db" 'pragma integrity_check' .dump >results.sql
wc -l results.sql
