#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Builds in /tmp, with generated sources, and installs into its directory.
# needs: cmake make cc
#SBATCH --cpus-per-task=2
set -e
module load simulate
mkdir source
cat >source/CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 3.13)
project(tables C)
foreach(step RANGE 1 8)
	add_custom_command(OUTPUT table${step}.c DEPENDS ${tables} VERBATIM
		COMMAND simulate ${step} | sed "s/.*/char table${step}[] = \"&\";/" > table${step}.c)
	list(APPEND tables table${step}.c)
endforeach()
add_executable(tables main.c ${tables})
install(TARGETS tables DESTINATION bin)
END
cat >source/main.c <<'END'
#include <stdio.h>
extern char table1[], table4[], table8[];
int main(void) { printf("%s\n%s\n%s\n", table1, table4, table8); }
END
build=${TMPDIR:-/tmp}/build-$SLURM_JOB_ID
mkdir "$build"
cmake -S source -B "$build" -DCMAKE_INSTALL_PREFIX="$PWD" >"$build/log"
cmake --build "$build" --parallel "$SLURM_CPUS_PER_TASK" >>"$build/log"
cmake --install "$build"
grep -c 'Building\|Generating table' "$build/log"
bin/tables
rm -r "$build"
