#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# CRIU restores the shared epoll descriptors and the process groups of a tree, or refuses the dump.
# Arguments select scenes of tests/lib/dumped_trees.py.
. "$(dirname "$0")/../lib/functions.sh"
criu=$(sed -n 's/^#define CFS_CRIU_PATH "\(.*\)"/\1/p' "$CFS_BUILDDIR/config.h")
requires_root
requires_program python3
requires_program "$criu"
unshare --pid --fork --mount-proc true 2>/dev/null || skip "needs pid namespaces"

timeout -s KILL 300 unshare --pid --kill-child --mount-proc \
	python3 -B "$CFS_SRCDIR/tests/lib/dumped_trees.py" "$criu" "$@"
