#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Two arm64 nodes: files, /cluster/proc, and moves of programs that check themselves.
#
#   moves.sh [DEBIAN ARCH]    the kernel; default: 12 arm64
# shellcheck source=tests/arm64/functions.sh
. "$(dirname "$0")/functions.sh"
# shellcheck source=tests/lib/clocks.sh
. "$CFS_SRCDIR/tests/lib/clocks.sh"

# Its parent stays on node1, and learns its exit status from the stub.
start_mover() # NAME ARGUMENT
{
	step "$1"
	on node1 sh -c "rm -rf /cluster/w; mkdir /cluster/w; cd /cluster/w
		setsid -f sh -c 'nice -n 19 $movers/$1 $2; echo status \$?' </dev/null >>out 2>&1"
	eventually 60 "it runs" find_process node1 "$1"
}

there_and_back()
{
	on node1 cfs migrate "$pid" node2
	[[ $(on node1 readlink "/proc/$((pid % 4194304))/exe") == */cfs-stub ]] || fail "it has left no stub"
	on node1 cfs migrate "$pid" node1
	finish
	eventually 60 "its parent has its status" has_printed "status 0" 1
}

options=(--cpu "node1=max,pauth-impdef=on" --cpu "node2=max,pauth-impdef=on")
cluster_up "${1:-12}" "${2:-arm64}" "${2:-arm64}"
check_files node1 node2
check_proc node1 node2

start_mover move_signals 3600
there_and_back
start_mover move_sleeps 3
there_and_back

start_mover move_vectors 3600
eventually 60 "it is ready" has_printed ready 1
on node1 cfs checkpoint "$pid" /cluster/vectors
there_and_back

step "its checkpoint restarts on the other node"
on node1 sh -c 'echo overwritten >/cluster/w/out'
on node2 cfs restart --force /cluster/vectors
has_printed ready 1 || fail "the restart has not reset the output file"
has_printed PASS 1 || fail "the restarted program has not passed"

step "CPU times"
start nice -n 19 "$movers/move_clocks" 3600
move node2
move node1
finish
