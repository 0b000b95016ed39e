#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Keeps a database and an open log in /dev/shm. A job is not saved while a local database is open.
# needs: sqlite3
set -e -o pipefail
module load simulate
ram=/dev/shm/$USER-$SLURM_JOB_ID
mkdir "$ram"
trap 'rm -r "$ram"' EXIT
cp input.dat "$ram/reference"
sqlite3 "$ram/results.db" 'pragma journal_mode = wal; create table results(line)'
for step in {1..8}; do
	result=$(simulate "$step" "$ram/reference")
	sqlite3 "$ram/results.db" "insert into results values('$result'); select count(*) from results"
done >"$ram/log"
sqlite3 "$ram/results.db" 'pragma integrity_check' .dump >results.sql
cat "$ram/log"
