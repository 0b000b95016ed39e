#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The cfs commands work in a shell that has moved, and the terminal example of docs/processes.md works as typed.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program setpriv
trap lab_cleanup EXIT

! is_short || (($#)) || set -- first_moves
lab up 3
# A pipe can move along, and nobody waits for the end of this one when a scene fails.
ON_LIMIT=900 on node1 python3 -B "$CFS_SRCDIR/tests/lib/moved_shell.py" "$@" </dev/null > >(cat) 2>&1
