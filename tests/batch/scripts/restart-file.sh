#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Each step replaces a restart file, which the first lines would reset.
set -e
module load simulate
rm -rf run
mkdir run
cp input.dat run/restart
cd run
echo "# energies" >history
for step in {1..8}; do
	simulate "$step" restart >restart.new
	mv restart restart.old
	mv restart.new restart
	cat restart >>history
done
cat history
