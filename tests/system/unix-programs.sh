#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# ssh-agent, redis, tmux, screen and nvim move, and are used from their home node.
# Arguments choose scenes of tests/lib/unix_programs.py.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/servers.sh"
requires_lab
for program in python3 ssh-agent redis-server redis-cli tmux screen nvim; do
	path_of "$program" >/dev/null || skip "needs $program (./install-deps --programs)"
done
trap lab_cleanup EXIT

lab up 3
on node1 "${with_servers[@]}" python3 "$CFS_SRCDIR/tests/lib/unix_programs.py" "$@" \
	</dev/null > >(cat) 2>&1
