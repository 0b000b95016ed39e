#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Blocking calls keep their deadlines, results and signals through CRIU's dump and restore, in the
# original and in the copy. Arguments select scenes of tests/lib/dumped_waits.py.
. "$(dirname "$0")/../lib/functions.sh"
criu=$(sed -n 's/^#define CFS_CRIU_PATH "\(.*\)"/\1/p' "$CFS_BUILDDIR/config.h")
requires_root
requires_program python3
requires_program "$criu"
grep -qs "^now at" /proc/timer_list || skip "needs /proc/timer_list"
unshare --pid --time --fork --mount-proc true 2>/dev/null || skip "needs pid and time namespaces"

timeout -s KILL 600 unshare --pid --kill-child --mount-proc \
	python3 -B "$CFS_SRCDIR/tests/lib/dumped_waits.py" "$criu" "$@"
