#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Unpacks many small files in /var/tmp, compresses them one by one, and takes an archive back.
set -e
module load simulate
mkdir samples
split -n l/8 --numeric-suffixes=1 -a 1 input.dat samples/
tar -czf "/var/tmp/samples.$SLURM_JOB_ID.tgz" --remove-files --mtime=2020-01-01 samples
work=$(mktemp -d -p /var/tmp)
tar -xf "/var/tmp/samples.$SLURM_JOB_ID.tgz" -C "$work"
for sample in "$work"/samples/*; do
	simulate "${sample##*/}" "$sample"
	gzip "$sample"
done
(cd "$work" && tar -cf - samples/*) >results.tar
rm -r "$work" "/var/tmp/samples.$SLURM_JOB_ID.tgz"
